// This kills the cluster, node by node. The page comes from a moldau console in front of it.
import { readFileSync } from "node:fs";
import { moldau, setting } from "./cluster";
import { expect, test } from "./fixtures";
import { mainScreens } from "./screens";

function kill(node: number): void {
  const pid = new RegExp(`node ${node} +kill -9 (\\d+)`).exec(readFileSync(setting("DEV_LOG"), "utf8"))?.[1];
  if (!pid) throw new Error(`moldau dev has not printed the process of node ${node}`);
  process.kill(Number(pid), "SIGKILL");
}

test("a killed broker is shown as down", async ({ ui, api }) => {
  const front = setting("READ_ONLY_URL");
  await api.shopIsOpen();
  const lost = await api.topic([{ value: "only on broker 3" }], { replication_factor: 1 });
  await moldau("partition", "move", `${lost}:0`, "--to", "3");
  await ui.visit(`${front}/brokers`);
  await expect(ui.column("Brokers", 2)).toHaveText(["Up", "Up", "Up"]);
  kill(3);
  await expect(ui.column("Brokers", 2)).toHaveText(["Up", "Up", "Fenced"]);
  await expect(ui.rows("Quorum", "Node 3")).toContainText("Silent");
  await ui.audit();
  await ui.visit(front);
  await expect(ui.fact("Brokers up")).toHaveText("2of 3");
  await expect(ui.main).toContainText(/\d problems?/);
  await ui.audit();
  await ui.visit(`${front}/topics`);
  await expect(ui.rows("Topics", lost)).toContainText("1 offline");
  await expect(ui.rows("Topics", "shop-orders")).toContainText("6 under-replicated");
  await ui.audit();
  await ui.visit(`${front}/topics/${lost}`);
  await expect(ui.main).toContainText("Unreachable");
  await ui.tab("Partitions");
  await expect(ui.rows("Partitions")).toContainText("No leader");
  await ui.audit();
  await ui.visit(`${front}/topics/shop-orders`);
  await expect(ui.rows("Records")).toHaveCount(50);
});

test("without brokers, no screen shows an empty list", async ({ ui, page }) => {
  const front = setting("READ_ONLY_URL");
  await ui.visit(`${front}/groups`);
  await expect(ui.rows("Groups", "shop-billing")).toBeVisible();
  kill(1);
  kill(2);
  await expect(ui.main.getByRole("alert")).toContainText("Unreachable; this is the state of");
  await expect(ui.rows("Groups", "shop-billing")).toBeVisible();
  await ui.audit();
  for (const address of [
    ...mainScreens,
    "/topics/shop-orders",
    "/groups/shop-billing",
    "/queues/shop-mailer",
    "/brokers/1",
  ]) {
    await ui.visit(front + address);
    // The registry and Connect respond from memory until they have stopped.
    const shown = ["/schemas", "/connectors"].includes(address) ? /Unreachable|shop-/ : "Unreachable";
    await expect(ui.main, address).toContainText(shown);
    await expect(ui.main.getByRole("heading", { name: /^No/ }), address).toHaveCount(0);
    await expect(ui.main.locator("table:not(:has(tr.item))"), address).toHaveCount(0);
  }
  await ui.audit();
  await page.keyboard.press("/");
  await ui.dialog.getByRole("combobox").fill("shop");
  await expect(ui.dialog).toContainText("Not everything could be searched");
});
