import { expect, test } from "./fixtures";

test("the screen for links says that Apache Kafka has none", async ({ ui }) => {
  await ui.visit("/links");
  await expect(ui.main.getByRole("heading", { name: "This cluster cannot have links" })).toBeVisible();
  await ui.audit();
});
