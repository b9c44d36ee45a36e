// Names and contents that mean something in HTML, a URL, a shell or a spreadsheet must stay text.
import { avro, moldau, path, unique } from "./cluster";
import { expect, test } from "./fixtures";
import type { Ui } from "./ui";

const markup = `<img src=x onerror=alert(1)><b id="injected">`;
const controls = "\u001b[31m\t\u202e";

function odd(prefix: string): string {
  return `${unique(prefix)} ${markup} a//b\\c 100% %2F %25 ?q=1&r #h $name {x} $(false) 'ž日本🙂'`;
}

/** Follows the link to a name, and opens the same address in a fresh page. */
async function follow(ui: Ui, name: string): Promise<void> {
  await ui.main.getByTitle(name, { exact: true }).click();
  await expect(ui.title).toHaveText(name);
  await ui.visit(ui.page.url());
  expect(await ui.title.textContent()).toBe(name);
}

test.afterEach(({ page }) => expect(page.locator("#injected, main img")).toHaveCount(0));

test("keys, values and headers @change", async ({ ui, api }) => {
  const text = `=1+2 ${markup} '$(false)' ${controls}`;
  const binary = `${markup}\u0000\u0007`;
  const topic = await api.topic([
    { key: text, value: text, headers: [{ name: markup, value: text }] },
    { value: { [markup]: markup } },
    { key: "k", value: binary, headers: [{ name: "h", value: binary }] },
  ]);
  await ui.visit(`/topics/${topic}?from=oldest`);
  await expect(ui.rows("Records", "onerror")).toHaveCount(2);
  await ui.openRecord(0);
  for (const shown of [ui.code("Key"), ui.code("Value"), ui.fact(markup)]) expect(await shown.textContent()).toBe(text);
  await ui.button("Produce a copy").click();
  await ui.submit("Produce");
  expect(await moldau("cat", topic, "--from", "3", "-n", "1", "-f", "%k|%v|%h{%k|%v}")).toBe(
    [text, text, markup, text].join("|"),
  );

  await ui.openRecord(2);
  await ui.code("View of the value").getByRole("button", { name: "Text" }).click();
  expect(await ui.code("Value").textContent()).toBe(binary);
  await ui.button("Produce a copy").click();
  await ui.submit("Produce");
  expect(await moldau("cat", topic, "--from", "4", "-n", "1", "-f", "%v|%h{%v}")).toBe(`${binary}|${binary}`);

  await ui.button("Export").click();
  await ui.field("Format").selectOption("csv");
  const csv = String(await ui.download(ui.dialog.getByRole("link", { name: "Download" })));
  expect(csv).toContain(`,"'=1+2 `);
  expect(csv).not.toContain(`,"=`);
});

test("the names of groups @change", async ({ ui, api, page }) => {
  const topic = await api.topic([{ value: "one" }, { value: "two" }]);
  for (const group of [
    odd("-group") + controls,
    `${unique("group")}%`,
    `/${unique("group")}/`,
    `${unique("group")}%41`,
  ]) {
    await moldau("group", "reset", "--create", "--yes", "--", group, `${topic}:0=1`);
    await ui.visit(`/topics/${topic}?tab=flow`);
    await follow(ui, group);
    await ui.visit(`/topics/${topic}?tab=consumers`);
    await follow(ui, group);
    await ui.tab("Members");
    await expect(ui.fact("Lag")).toHaveText("1records");
    await page.keyboard.press("/");
    await ui.dialog.getByRole("combobox").fill(/group-\w+/.exec(group)?.[0] ?? "");
    await ui.dialog.getByRole("option").click();
    await ui.button("Delete").click();
    await ui.submit("Delete", { lands: "/groups" });
    expect(await api.status("GET", path`/groups/${group}`)).toBe(404);
  }
});

test("the name of a subject @change", async ({ ui, api }) => {
  const subject = odd("subject");
  await api.call("POST", path`/registry/subjects/${subject}/versions`, {
    schema: avro({ name: "x", type: "int", doc: markup }),
  });
  await ui.visit("/schemas");
  await follow(ui, subject);
  await expect(ui.code("Schema")).toContainText("<img src=x");
  await ui.button("Delete").click();
  await ui.submit("Delete", { lands: "/schemas" });
  expect(await api.status("GET", path`/registry/subjects/${subject}/versions`)).toBe(404);
});

test("the name of a connector, and a client id @change", async ({ ui, api }) => {
  const [topic, name] = [await api.topic([{ value: "one" }]), odd("sink")];
  await api.call("POST", "/connect/connectors", {
    name,
    config: { "connector.class": "FileStreamSink", topics: topic, file: "/dev/null" },
  });
  await ui.visit(path`/groups/${`connect-${name}`}?tab=members`);
  await expect(ui.column("Members", 1)).toContainText([name]);
  await ui.visit("/connectors");
  await follow(ui, name);
  await expect(ui.main.getByRole("link", { name: topic })).toBeVisible();
  await ui.button("Delete").click();
  await ui.submit("Delete", { lands: "/connectors" });
  await expect.poll(() => api.status("GET", path`/connect/connectors/${name}`)).toBe(404);
});

test("the name of a user @change", async ({ ui, api }) => {
  const user = odd("user");
  await ui.visit("/security");
  await ui.button("Add user").click();
  await ui.field("Name").fill(user);
  await ui.field("Password").fill("a-password");
  await ui.submit("Save", { input: "a-password" });
  await ui.button(`Delete user ${user}`).click();
  await ui.submit("Delete");
  await expect.poll(() => api.call("GET", "/users")).not.toContain(user.slice(0, 11));
});
