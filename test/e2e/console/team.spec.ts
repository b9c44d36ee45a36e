// One console for the clusters staging, prod and down. prod has a login, and the rules of masking.yaml.
import { moldau, run, setting, unique } from "./cluster";
import { expect, test } from "./fixtures";
import { Ui } from "./ui";

async function openProd(ui: Ui, address: string): Promise<void> {
  await ui.visit(`/clusters/prod${address}`);
  await expect(ui.title).toHaveText("Log in to prod");
  await ui.logIn("admin", setting("PROD_PASSWORD"));
  await expect(ui.page.getByRole("button", { name: "Log out" })).toBeVisible();
  await expect(ui.page).toHaveURL(`/clusters/prod${address}`);
}

test("two tabs each act on the cluster that they name", async ({ ui, page, context }) => {
  const topic = unique("topic");
  for (const cluster of ["staging", "prod"]) await moldau("topic", "create", topic, "--context", cluster);
  await openProd(ui, `/topics/${topic}`);
  const other = new Ui(await context.newPage(), "page");
  await other.visit(`/topics/${topic}`);
  await expect(other.page).toHaveURL(`/clusters/staging/topics/${topic}`);
  await expect(other.page).toHaveTitle(`staging · ${topic}`);

  await ui.button("Delete").click();
  await expect(ui.dialog).toContainText("In cluster prod");
  await ui.field(`Type ${topic} to confirm`).fill(topic);
  await ui.submit("Delete", { lands: "/clusters/prod/topics" });
  expect(await moldau("topic", "ls", "--context", "staging")).toContain(topic);
  await expect.poll(() => moldau("topic", "ls", "--context", "prod")).not.toContain(topic);
  await page.getByRole("button", { name: "Log out" }).click();
  await expect(ui.title).toHaveText("Log in to prod");
});

test("the page of a cluster that is down leads to the others", async ({ ui, page }) => {
  await ui.visit("/clusters/down/topics");
  await expect(ui.main).toContainText("No broker responds");
  await page.getByLabel("Cluster down").click();
  await ui.audit();
  await page.getByRole("list", { name: "Clusters" }).getByRole("link", { name: "staging" }).click();
  await expect(page.getByLabel("Cluster staging")).toBeVisible();
  await expect(ui.title).toHaveText("Overview");
});

test("masked fields are marked, are not found, and are copied as stored", async ({ ui, page }) => {
  const topic = unique("people");
  const value = { name: "Ann", email: "xyzzy@example.com", card: { number: "xyzzy", brand: "visa" } };
  const records = [{ key: "ann", value, headers: [{ name: "token", value: "xyzzy" }] }, { value: "xyzzy wrote" }];
  const input = records.map((record) => JSON.stringify(record)).join("\n");
  await moldau("topic", "create", topic, "--partitions", "1", "--context", "prod");
  await run("moldau", ["put", topic, "-f", "json", "--context", "prod"], { input });
  await openProd(ui, `/topics/${topic}`);
  await expect(ui.main).toContainText("field email, field card.number, header token");
  await ui.openRecord(0);
  await expect(ui.code("Value").locator(".json-masked")).toHaveCount(2);
  await expect(ui.fact("token")).toHaveText("Masked");
  await expect(page.getByRole("link", { name: "Download the value" })).toHaveCount(0);
  await expect(ui.main).not.toContainText("xyzzy");
  await ui.audit();

  await ui.visit(`/clusters/prod/topics/${topic}?live=1&record=0:0`);
  await expect(ui.main).toContainText("Following");
  await ui.button("Produce a copy").click();
  await expect(ui.dialog).toContainText("cannot be edited");
  await expect(ui.dialog).not.toContainText("MASKED");
  await ui.submit("Produce");
  await expect(ui.rows("Records")).toContainText("MASKED");
  expect(await moldau("cat", topic, "-e", "--from", "2", "--context", "prod")).toContain(value.email);

  await ui.visit(`/clusters/prod/topics/${topic}?filter=xyzzy`);
  await expect(ui.main).toContainText("No record matches");
  await ui.visit("/clusters/prod/security?tab=masking");
  await expect(ui.main).toContainText('masking.yaml:3: no topic matches "no-such-topic"');
  await ui.audit();
});
