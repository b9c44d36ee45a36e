import { moldau, unique } from "./cluster";
import { expect, test } from "./fixtures";

test("redrive dead letters; configure, reset and delete a queue @change", async ({ ui, api }) => {
  const topic = await api.topic([{ value: "good" }, { value: "bad one" }, { value: "bad two" }]);
  const [dead, queue] = [await api.topic(), unique("workers")];
  await moldau(
    "queue",
    "config",
    queue,
    "share.auto.offset.reset=earliest",
    "share.delivery.count.limit=2",
    `errors.deadletterqueue.topic.name=${dead}`,
  );
  await moldau("queue", "consume", queue, topic, "-e", "--exec", "grep -q good");
  await api.shows(`/queues/${queue}/dead-letters`, "bad two");

  await ui.visit("/queues");
  await expect(ui.cells("Queues", queue)).toContainText([queue, "Empty", topic, dead]);
  await ui.main.getByRole("link", { name: queue }).click();
  await ui.tab("Dead letters");
  await expect(ui.rows("Dead letters")).toHaveCount(2);
  await ui.input("Filter").fill(`value contains "two"`);
  await ui.input("Filter").press("Enter");
  await expect(ui.cells("Dead letters")).toHaveText([/^\d{4}-/, `${topic}:0 at 2`, "2", /./, "bad two"]);
  await ui.button("Redrive").click();
  await expect(ui.dialog).toContainText(`${topic}1 letter`);
  await ui.submit("Redrive");
  await expect(ui.main).toContainText("No dead letters");
  expect(await moldau("cat", topic, "-e")).toBe("good\nbad one\nbad two\nbad two\n");
  await ui.input("Include redriven").click();
  await expect(ui.column("Dead letters", 5)).toHaveText(["bad two"]);

  await ui.tab("Configs");
  await ui.button("Edit share.delivery.count.limit").click();
  await ui.field("Value").fill("4");
  await ui.submit("Save");
  await expect(ui.cells("Configs", /^share.delivery.count.limit/).nth(1)).toHaveText("4");

  await expect(ui.fact("Lag")).toHaveText("1records");
  await ui.button("Reset offsets").click();
  await expect(ui.rows("Preview")).toContainText("Repeats 3");
  await ui.submit("Reset");
  await expect(ui.fact("Lag")).toHaveText("4records");

  await ui.button("Delete").click();
  await ui.submit("Delete", { lands: "/queues" });
  await expect(ui.rows("Queues", "shop-mailer")).toBeVisible();
  await expect(ui.rows("Queues", queue)).toHaveCount(0);
});
