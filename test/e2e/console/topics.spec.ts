import { moldau, numbered, unique } from "./cluster";
import { expect, test } from "./fixtures";

test("create, configure, grow and delete a topic @change", async ({ ui, api }) => {
  const name = unique("made");
  await ui.visit("/topics");
  await ui.button("Create topic").click();
  await ui.field("Name").fill(name);
  await ui.field("Partitions").fill("2");
  await ui.field("Keep records").selectOption("For a day");
  await ui.dialog.getByRole("button", { name: "Add config" }).click();
  await ui.field("Name of config 1").fill("max.message.bytes");
  await ui.field("Value of config 1").fill("2000000");
  await ui.submit("Create", { lands: `/topics/${name}` });
  await expect(ui.main).toContainText("2 partitions");
  await expect(ui.main).toContainText("No records here");
  await ui.audit();

  await ui.tab("Configs");
  await expect(ui.rows("Configs", "Set here")).toContainText([/^max.message.bytes2000000/, /^retention.ms86400000/]);
  await ui.button("Edit retention.ms").click();
  await ui.field("Value").fill("soon");
  await ui.rejected("Save", /soon/);
  await ui.field("Value").fill("7200000");
  await ui.submit("Save");
  await expect(ui.rows("Configs", /^retention.ms/)).toContainText("7200000 2 h");
  await ui.button("Unset max.message.bytes").click();
  await ui.submit("Unset");
  await expect(ui.rows("Configs", "Set here")).toHaveCount(1);
  expect(await moldau("config", "get", "topic", name, "retention.ms")).toContain("7200000");

  await ui.tab("Partitions");
  await ui.button("Add partitions").click();
  await ui.field("Partitions in total").fill("3");
  await ui.submit("Add");
  await expect(ui.rows("Partitions", "leader")).toHaveCount(3);
  await ui.audit();

  await ui.button("Delete").click();
  await expect(ui.dialog.getByRole("button", { name: "Delete" })).toBeDisabled();
  await ui.field(`Type ${name} to confirm`).fill(name);
  await ui.submit("Delete", { lands: "/topics" });
  await ui.input("Filter topics").fill(name);
  await expect(ui.main).toContainText("No topic matches");
  await expect.poll(() => api.status("GET", `/topics/${name}`)).toBe(404);
  await ui.visit(`/topics/${name}`);
  await expect(ui.main).toContainText("Not found");
});

test("trim a topic, after a preview @change", async ({ ui, api }) => {
  const topic = await api.topic(numbered(10));
  await ui.visit(`/topics/${topic}?tab=partitions`);
  await ui.button("Delete old records").click();
  await ui.field("Delete everything before").selectOption("An offset…");
  await ui.field("Offset").fill("-3");
  await expect(ui.dialog).toContainText("This deletes 7 records");
  expect(await moldau("cat", topic, "-e", "-n", "1")).toBe(`{"n":0}\n`);
  await ui.field(`Type ${topic} to confirm`).fill(topic);
  await ui.submit("Delete");
  await expect(ui.column("Partitions", 3)).toHaveText("7");
  await ui.tab("Records");
  await expect(ui.column("Records", 3)).toHaveText(["9", "8", "7"]);
});

test("the list counts, filters and sorts, and a taken name is rejected", async ({ ui, api }) => {
  const [small, large] = [await api.topic(numbered(2)), await api.topic(numbered(30), { partitions: 4 })];
  await ui.visit(`/topics?q=${large}`);
  await expect(ui.cells("Topics")).toHaveText([large, "4", /^[13]$/, "30", /B$/]);
  await ui.input("Filter topics").fill("topic-");
  await ui.button("Records").click();
  await expect(ui.rows("Topics", new RegExp(`${small}|${large}`))).toContainText([large, small]);
  await ui.audit();
  await ui.button("Create topic").click();
  await ui.field("Name").fill(small);
  await ui.rejected("Create", /exists/);
  await ui.page.keyboard.press("Escape");
  await expect(ui.button("Create topic")).toBeFocused();
});
