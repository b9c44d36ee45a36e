import { avro, moldau } from "./cluster";
import { expect, test } from "./fixtures";

test("register, evolve, compare, use and delete a schema @change", async ({ ui, api }) => {
  const topic = await api.topic();
  const subject = `${topic}-value`;
  const lands = `/schemas/${subject}`;
  const register = async (schema: string) => {
    await ui.field("Schema").fill(schema);
    await ui.submit("Register", { lands, files: { "schema.avsc": schema } });
  };
  await ui.visit("/schemas");
  await ui.button("Register schema").click();
  await ui.field("Subject").fill(subject);
  await register(avro());
  await expect(ui.code("Schema")).toContainText(`"type": "long"`);
  await expect(ui.fact("Compatibility")).toHaveText("Backward");
  await ui.audit();

  const incompatible = avro({ name: "color", type: "string" });
  await ui.button("New version").click();
  await ui.field("Schema").fill(incompatible);
  await ui.rejected("Register", /incompatible.*color/s);
  await ui.dialog.getByRole("button", { name: "Cancel" }).click();
  await ui.button("Change the compatibility level").click();
  await ui.field("Level").selectOption("Forward transitive");
  await ui.submit("Save");
  await expect(ui.fact("Compatibility")).toHaveText("Forward transitive");
  await ui.button("New version").click();
  await register(incompatible);
  await expect(ui.input("Version")).toHaveValue("2");
  await ui.input("Compare").selectOption("Changes from version 1");
  await expect(ui.code("Changes").locator("ins")).toContainText([`"name": "color"`]);

  await ui.fact("Topic").getByRole("link").click();
  await ui.button("Produce").click();
  await expect(ui.field("Value format")).toHaveValue("schema");
  await ui.field("Value").fill(`{"id": "seven", "color": "red"}`);
  await ui.rejected("Produce", /id/);
  await ui.field("Value").fill(`{\n  "id": 7,\n  "color": "red"\n}`);
  await ui.submit("Produce");
  await expect(ui.column("Records", 5)).toHaveText([`{"id": 7, "color": "red"}`]);
  expect(await moldau("cat", topic, "-e", "--decode=false", "-f", "%v{hex}")).toMatch(/^00.{8}0e06726564$/);

  await ui.visit(`/schemas?q=${subject}`);
  await expect(ui.cells("Subjects")).toHaveText([subject, "Avro", "2", /^\d+$/]);
  await ui.main.getByRole("link", { name: subject }).click();
  await ui.button("Delete").click();
  await ui.submit("Delete", { lands: "/schemas" });
  await ui.input("Filter subjects").fill(subject);
  await expect(ui.main).toContainText("No subject matches");
});
