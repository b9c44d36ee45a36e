// A user who may read one topic and one group, on the cluster of the shop.
import { avro, moldau, numbered, unique, type Api } from "./cluster";
import { expect, test } from "./fixtures";
import { mainScreens, shopScreens } from "./screens";

test.use({ loggedIn: false });

let [topic, group] = ["", ""];
let reader: Api;

test.beforeEach(async ({ ui, api }) => {
  await api.shopIsOpen();
  const user = unique("reader");
  topic = await api.topic(numbered(5).map((r) => ({ ...r, timestamp_ms: Date.now() - 3600_000 })));
  group = unique("own");
  await moldau("group", "reset", group, `${topic}:0=2`, "--create", "--yes");
  await moldau("acl", "grant", user, "--consumer", "--topic", topic, "--group", group);
  await api.call("POST", `/registry/subjects/${topic}-value/versions`, { schema: avro() });
  await api.call("PUT", `/users/${user}`, { password: "a-password" });
  reader = api.as(user, "a-password");
  await ui.visit("/");
  await ui.logIn(user, "a-password");
  await expect(ui.title).toHaveText("Overview");
});

test("the console is useful with few rights, and disables the rest", async ({ ui }) => {
  await expect(ui.fact("Topics")).toHaveText("1");
  await ui.audit();
  await ui.main.getByRole("listitem").getByRole("link", { name: group }).click();
  await expect(ui.fact("Lag")).toHaveText("3records");
  await expect(ui.button("Delete")).toBeDisabled();
  await ui.button("Reset offsets").click();
  await ui.submit("Reset");
  await expect(ui.fact("Lag")).toHaveText("5records");

  await ui.main.getByRole("link", { name: topic }).click();
  await expect(ui.rows("Records")).toHaveCount(5);
  await ui.openRecord(0);
  for (const name of ["Produce", "Produce a copy", "Delete"]) await expect(ui.button(name)).toBeDisabled();
  await ui.tab("Partitions");
  for (const name of ["Add partitions", "Delete old records"]) await expect(ui.button(name)).toBeDisabled();
  await ui.tab("Configs");
  await expect(ui.main).toContainText("You do not have access");
  await ui.audit();

  await ui.visit("/topics");
  await ui.button("Create topic").click();
  await ui.field("Name").fill("not-allowed");
  await ui.rejected("Create", /authoriz|not allowed/i);
  await ui.visit(`/schemas/${topic}-value`);
  await ui.button("Delete").click();
  await ui.rejected("Delete", /Delete/i);
});

test("no list, map or search has anything of the shop", async ({ ui, page }) => {
  const bodies: Promise<string>[] = [];
  page.on("response", (response) => {
    if (response.url().includes("/api/")) bodies.push(response.text().catch(() => "")); // a navigation drops some
  });
  const own: Record<string, string> = {
    "/": group,
    "/flow": group,
    "/topics": topic,
    "/groups": group,
    "/schemas": `${topic}-value`,
  };
  for (const address of [...mainScreens, "/topics?internal=1", "/brokers/1"]) {
    await ui.visit(address);
    await expect(ui.main).toContainText(own[address] ?? "");
    await expect(ui.main).not.toContainText(/shop-|Unreachable/);
    await ui.audit();
  }
  await page.keyboard.press("/");
  await ui.dialog.getByRole("combobox").fill("shop");
  await expect(ui.dialog).toContainText("Nothing has that name");
  const received = (await Promise.all(bodies)).join("\n");
  expect(received).toContain(topic);
  expect(received.match(/.{0,80}(shop-|__consumer_offsets|_schemas).{0,80}/g)).toBeNull();
});

test("links to the shop show nothing, and the API changes nothing", async ({ ui, api }) => {
  for (const [address] of shopScreens.filter(([link]) => /shop-|\?id=/.test(link))) {
    await ui.visit(address);
    await expect(ui.main, address).toContainText("You do not have access");
    await expect(ui.main.getByRole("button")).toHaveCount(0);
  }
  const rule = {
    principal: "User:*",
    resource_type: "TOPIC",
    resource_name: "*",
    pattern_type: "LITERAL",
    permission: "ALLOW",
    operation: "ALL",
    host: "*",
  };
  const requests: [method: string, route: string, body?: object][] = [
    ...["records", "tail", "export", "configs", "history", "partitions/0/records/0"].map((part): [string, string] => [
      "GET",
      `/topics/shop-orders/${part}`,
    ]),
    ["GET", "/queues/shop-mailer/dead-letters"],
    ["POST", `/topics/${topic}/records`, { value: "x" }],
    ["POST", `/topics/${topic}/trim`, { before: "end" }],
    ["POST", `/topics/${topic}/partitions`, { count: 2 }],
    ["PATCH", `/topics/${topic}/configs`, { configs: { "retention.ms": "1" } }],
    ["DELETE", `/topics/${topic}`],
    ["DELETE", `/groups/${group}`],
    ["POST", "/groups/shop-warehouse/reset", { to: "end" }],
    ["POST", "/queues/shop-mailer/redrive", {}],
    ["PATCH", "/brokers/1/configs", { configs: { "message.max.bytes": "5000000" } }],
    ["POST", "/acls", { acls: [rule] }],
    ["PUT", "/users/shop-analyst", { password: "a-password" }],
    ["PUT", "/quotas", { entity: { user: "shop-analyst" }, limits: { consumer_byte_rate: null } }],
    ["DELETE", "/registry/subjects/shop-orders-value"],
    ["DELETE", "/connect/connectors/shop-website"],
  ];
  for (const [method, route, body] of requests)
    expect.soft(await reader.status(method, route, body), `${method} ${route}`).toBe(403);
  await api.shows(`/topics/${topic}`, `"start_offset":0,"end_offset":5`);
  await api.shopIsOpen();
});
