import { moldau, numbered } from "./cluster";
import { expect, test } from "./fixtures";

test("a tiered topic shows what is in the bucket, and asks before that is deleted", async ({ ui, api }) => {
  const configs = {
    "remote.storage.enable": "true",
    "remote.log.delete.on.disable": "true",
    "local.retention.ms": "1",
  };
  const topic = await api.topic(numbered(10), { configs });
  await api.shows(`/topics/${topic}`, `"remote_only_offsets":10`);
  await ui.visit(`/topics/${topic}?tab=partitions`);
  await expect(ui.cells("Tiered storage")).toHaveText(["0", "active", "10", "10", "0 B", /^[1-9].*B$/, "0 B", "–"]);
  await expect(ui.main).toContainText("B in the bucket");
  await ui.audit();

  await ui.button("Delete").click();
  await expect(ui.dialog).toContainText("with the only copy of 10 records");
  await ui.page.keyboard.press("Escape");

  await ui.tab("Configs");
  await ui.button("Unset remote.storage.enable").click();
  await expect(ui.dialog.getByRole("button", { name: "Unset" })).toBeDisabled();
  await ui.page.keyboard.press("Escape");
  await ui.button("Edit remote.storage.enable").click();
  await ui.field("Value").selectOption("false");
  await expect(ui.dialog).toContainText("with the only copy of 10 records");
  await expect(ui.dialog.getByRole("button", { name: "Save" })).toBeDisabled();
  await ui.field(`Type ${topic} to confirm`).fill(topic);
  await ui.submit("Save");
  await expect.poll(() => moldau("topic", "describe", topic)).not.toContain("Tiered storage");
});
