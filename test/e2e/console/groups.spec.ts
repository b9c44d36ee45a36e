import { moldau, numbered, unique } from "./cluster";
import { expect, test } from "./fixtures";

test("see a group's lag, reset it after a preview, and delete it @change", async ({ ui, api }) => {
  const topic = await api.topic(numbered(10).map((r) => ({ ...r, timestamp_ms: Date.now() - 3 * 3600_000 })));
  const group = unique("readers");
  await moldau("cat", topic, "-g", group, "-n", "4");
  await ui.visit(`/groups?q=${group}`);
  await expect(ui.cells("Groups")).toHaveText([group, "Empty", topic, "0", "6", "3 h"]);
  await ui.audit();
  await ui.main.getByRole("link", { name: group }).click();
  await expect(ui.main).toContainText("It has no members");
  await expect(ui.cells("Partitions")).toHaveText([topic, "0", "–", "4", "10", "6", "3 h"]);
  await ui.audit();
  await ui.rows("Partitions").getByRole("link", { name: "4", exact: true }).click();
  await expect(ui.column("Records", 3)).toHaveText(["4", "5", "6", "7", "8", "9"]);
  await ui.tab("Consumers");
  await ui.main.getByRole("link", { name: group }).click();

  await ui.button("Reset offsets").click();
  await expect(ui.cells("Preview")).toHaveText([`${topic}:0`, "4", "0", "Repeats 4"]);
  await ui.field("Go to").selectOption("An offset…");
  await ui.field("Offset").fill("9");
  await ui.field("Topic").selectOption(topic);
  await ui.field("Partition").fill("0");
  await expect(ui.cells("Preview")).toHaveText([`${topic}:0`, "4", "9", "Skips 5"]);
  await api.shows(`/groups/${group}`, `"committed_offset":4`);
  await ui.submit("Reset");
  await expect(ui.fact("Lag")).toHaveText("1records");

  await ui.button("Delete").click();
  await ui.submit("Delete", { lands: "/groups" });
  await ui.input("Filter groups").fill(group);
  await expect(ui.main).toContainText("No group matches");
  expect(await api.status("GET", `/groups/${group}`)).toBe(404);
});

test("a group shows its members and why it rebalanced, and is kept while it has any", async ({
  ui,
  api,
  background,
}) => {
  const [topic, group] = [await api.topic([], { partitions: 2 }), unique("busy")];
  background("cat", topic, "-g", group);
  background("cat", topic, "-g", group);
  await ui.visit(`/groups/${group}?tab=members`);
  await expect(ui.column("Members", 4)).toHaveText(Array.from({ length: 2 }, () => new RegExp(`^${topic}: [01]$`)));
  await expect(ui.main).toContainText("Stable");
  const kafka = test.info().project.name === "kafka";
  await expect(ui.fact("Last rebalance").last()).toHaveText(
    kafka ? "Not known to the coordinator" : /member.* ago\)$/i,
  );
  await ui.audit();
  await ui.button("Delete").click();
  await expect(ui.dialog).toContainText("It has 2 members");
  await ui.rejected("Delete", /member/);
  expect(await api.status("GET", `/groups/${group}`)).toBe(200);
});
