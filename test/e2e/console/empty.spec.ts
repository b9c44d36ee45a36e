// This runs first on its cluster.
import { expect, test } from "./fixtures";

test("each screen of an empty cluster says what would be there", async ({ ui }) => {
  for (const [address, title] of [
    ["/transactions", "No transactions"],
    ["/groups", "No consumer groups"], // before a screen wakes the Connect worker, which has a group
    ["/flow", "Nothing flows yet"],
    ["/queues", "No queues"],
    ["/schemas", "No schemas"],
    ["/connectors", "No connectors"],
    ["/brokers", "No partition is moving"],
    ["/security", "No users"],
    ["/security?tab=acls", "Authorization is off"],
    ["/security?tab=quotas", "No quotas"],
    ["/", "This cluster has no topics yet"],
    ["/topics", "No topics to show"],
  ] as const) {
    await ui.visit(address);
    await expect(ui.main.getByRole("heading", { name: title, exact: true })).toBeVisible();
    await ui.audit();
  }
  await ui.runCommand(ui.main);
  await ui.main.getByRole("link", { name: "greetings" }).click();
  await expect(ui.column("Records", 5)).toHaveText(["hello"]);
});
