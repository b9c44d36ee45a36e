// The tests run in order, on a target and a source that start empty.
import { numbered, run, setting } from "./cluster";
import { expect, test } from "./fixtures";

const markup = "<img src=x onerror=alert(1)>";

function onSource(args: string[], input = ""): Promise<string> {
  return run("moldau", [...args, "-b", setting("SOURCE_BROKERS")], { input });
}

test("a link shows its topics and what it leaves out", async ({ ui, api }) => {
  await ui.visit("/links");
  await expect(ui.main.getByRole("heading", { name: "No links" })).toBeVisible();
  await expect(ui.main).toContainText("moldau link create NAME --source HOST:PORT");
  await ui.audit();

  for (const topic of ["shop.orders", "shop-orders", "taken"]) await onSource(["topic", "create", topic, "-p", "1"]);
  await onSource(["put", "shop.orders"], "a\nb\nc\n");
  await api.call("POST", "/topics", { name: "taken", partitions: 1 });
  await api.write("taken", numbered(1));
  const selection = ["--topics", ".*", "--exclude-topics", markup];
  await run("moldau", ["link", "create", "move", "--source", setting("SOURCE_BROKERS"), ...selection]);

  await expect(ui.cells("Links", "move")).toContainText(["move", /Active.*1 problem/, "127.0.0.1", "2 copying", /^0$/]);
  await ui.audit();
  await ui.main.getByRole("link", { name: "move" }).click();
  await expect(ui.fact("taken")).toContainText("Problem");
  await ui.main.getByRole("link", { name: "shop.orders" }).click();
  await expect(ui.cells("Partitions")).toHaveText(["0", "–", "3", "3", "0", "0 s"]);
  await ui.audit();

  await ui.tab("Groups and more");
  await expect(ui.main).toContainText("Schemas");
  await ui.audit();
  await ui.tab("Definition");
  await expect(ui.fact("Topics").last()).toHaveText(`.* except ${markup}`);
  await ui.audit();
});

test("a linked topic says that it is read-only", async ({ ui }) => {
  await ui.visit("/topics/shop.orders");
  await expect(ui.main).toContainText("This topic is read-only");
  await expect(ui.button("Produce")).toHaveCount(0);
  await ui.audit();
  await ui.main.getByRole("link", { name: "Open link move" }).click();
  await expect(ui.rows("Partitions")).toHaveCount(1);
});

for (const via of ["page", "sh"] as const) {
  test.describe(`by ${via}`, () => {
    test.use({ via });
    test("a topic and the link are paused and resumed", async ({ ui }) => {
      const states = ui.column("Linked topics", 2);
      await ui.visit("/links/move");
      await ui.button("Pause shop.orders").click();
      await ui.submit("Pause");
      await expect(states).toHaveText(["Copying", "Paused"]);
      await expect(ui.fact("Lag in records")).toHaveText("unknown");
      await ui.button("Pause").click();
      await ui.submit("Pause");
      await expect(states).toHaveText(["Paused", "Paused"]);
      await ui.button("Resume").click();
      await ui.submit("Resume");
      await expect(states).toHaveText(["Copying", "Copying"]);
    });
  });
}

test("a read-only console cannot pause", async ({ ui }) => {
  await ui.visit(`${setting("READ_ONLY_URL")}/links/move`);
  await expect(ui.rows("Linked topics")).toHaveCount(2);
  await expect(ui.main.getByRole("button", { name: /^Pause/ })).toHaveCount(0);
});

test("the command for a failover makes the topics writable", async ({ ui }) => {
  await ui.visit("/links/move?tab=switch-over");
  await expect(ui.main).toContainText("moldau link promote move");
  await ui.audit();
  await ui.runCommand(ui.main.locator(".command", { hasText: "link failover" }));
  await ui.tab("Topics");
  await expect(ui.column("Linked topics", 2)).toHaveText(["Failed over", "Failed over"]);
  await ui.visit("/topics/shop.orders");
  await expect(ui.button("Produce")).toBeVisible();
});
