// What the console makes of dev --demo.
import { expect, test } from "./fixtures";
import { shopScreens } from "./screens";

test.beforeEach(({ api }) => api.shopIsOpen());

test("the overview has graphs, and leads to the reason why a group is behind", async ({ ui }) => {
  await ui.visit("/");
  await expect(ui.fact("Brokers up")).toHaveText("3of 3");
  await expect(ui.main.getByRole("figure").locator("canvas")).toHaveCount(4);
  await ui.audit();
  await ui.main.getByRole("listitem").getByRole("link", { name: "shop-warehouse" }).click();
  await expect(ui.main).toContainText("Why it is behind");
  await expect(ui.fact("Lag")).toHaveText(/^[1-9][\d,]*records$/);
  await expect(ui.rows("Partitions")).toHaveCount(6);
});

test("the flow goes from the producer through the Streams job to the sink", async ({ ui }) => {
  await ui.visit("/flow");
  const node = (name: string) => ui.main.locator(`.flow-node[title="${name}"]`);
  const chain = {
    checkout: "Producer",
    "shop-orders": "Topic",
    "shop-stats": "Streams",
    "shop-sales": "Topic",
    "shop-archive": "Sink",
  };
  for (const [name, kind] of Object.entries({ ...chain, "shop-website": "Source", "shop-mailer": "Queue" }))
    await expect(node(name)).toContainText(kind);
  const lefts = await Promise.all(Object.keys(chain).map(async (name) => (await node(name).boundingBox())?.x ?? 0));
  expect(lefts).toEqual([...new Set(lefts)].toSorted((a, b) => a - b));
  await node("shop-archive").click();
  await expect(ui.page).toHaveURL("/connectors/shop-archive");
});

test("records with schemas are decoded, and link to their schema", async ({ ui }) => {
  for (const [topic, format, field] of [
    ["shop-orders", "Avro", `"product"`],
    ["shop-payments", "Protobuf", `"amount"`],
    ["shop-customers", "JSON Schema", `"country"`],
  ] as const) {
    await ui.visit(`/topics/${topic}`);
    await ui.rows("Records").first().click();
    await expect(ui.code("Value")).toContainText(field);
    await expect(ui.main.getByText(format, { exact: true })).toBeVisible();
    await ui.main.getByRole("link", { name: /^schema \d+$/ }).click();
    await expect(ui.rows("Versions")).toContainText([`${topic}-value`]);
  }
});

test("the keyboard searches everything", async ({ ui, page }) => {
  await ui.visit("/");
  for (const [key, text, noun, address] of [
    ["/", "wareh", "Group", "/groups/shop-warehouse"],
    ["Control+k", "pay value", "Subject", "/schemas/shop-payments-value"],
    ["/", "mailer", "Queue", "/queues/shop-mailer"],
    ["/", "shop-website", "Connector", "/connectors/shop-website"],
    ["/", "transactions", "Screen", "/transactions"],
  ] as const) {
    await page.keyboard.press(key);
    await expect(ui.dialog.getByRole("combobox")).toBeFocused();
    await page.keyboard.type(text);
    await expect(ui.dialog.getByRole("option", { selected: true })).toContainText(noun);
    await page.keyboard.press("Enter");
    await expect(page).toHaveURL(address);
    await expect(ui.dialog).toHaveCount(0);
  }
  await page.keyboard.press("/");
  await ui.dialog.getByRole("combobox").fill("shop-emails");
  await expect(ui.dialog.getByRole("option").nth(1)).toContainText("shop-emails-dead");
  await page.keyboard.press("ArrowDown");
  await expect(ui.dialog.getByRole("option", { selected: true })).toContainText("shop-emails-dead");
  await ui.audit();
  await ui.dialog.getByRole("combobox").fill("no such name");
  await expect(ui.dialog).toContainText("Nothing has that name");
  await ui.audit();
  await page.keyboard.press("Escape");
  await expect(ui.dialog).toHaveCount(0);
});

test("the chosen theme outlasts a reload", async ({ ui, page }) => {
  await ui.visit("/brokers");
  await expect(page.locator("body")).toHaveCSS("background-color", "rgb(246, 248, 249)");
  await page.getByRole("button", { name: "Use the dark theme" }).click();
  await page.reload();
  await expect(page.getByRole("button", { name: "Use the light theme" })).toBeVisible();
  await expect(page.locator("body")).toHaveCSS("background-color", "rgb(12, 17, 20)");
});

test("a group's lag is on a phone's screen @plain", async ({ ui, page }) => {
  await page.setViewportSize({ width: 390, height: 844 });
  for (const address of ["/groups", "/groups/shop-warehouse"]) {
    await ui.visit(address);
    const lag = await ui.main.getByRole("columnheader", { name: "Lag", exact: true }).boundingBox();
    expect(lag && lag.x + lag.width, address).toBeLessThanOrEqual(390);
  }
});

test("no screen is wider than a phone @plain", async ({ ui, page }) => {
  await page.setViewportSize({ width: 390, height: 844 });
  for (const [address, text] of shopScreens) {
    await ui.visit(address);
    await expect(ui.main).toContainText(text);
    expect.soft(await page.evaluate(() => document.documentElement.scrollWidth), address).toBe(390);
  }
  await ui.audit();
});
