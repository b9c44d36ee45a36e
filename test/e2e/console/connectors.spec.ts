import { unique } from "./cluster";
import { expect, test } from "./fixtures";

test("create a connector from its form; change, pause, resume and delete it @change", async ({ ui, api }) => {
  const [topic, name] = [await api.topic(), unique("source")];
  const lands = `/connectors/${name}`;
  await ui.visit("/connectors");
  await ui.main.getByRole("link", { name: "Create connector" }).click();
  await ui.main.getByRole("link", { name: "Datagen Source" }).click();
  await ui.input("Name").fill(name);
  await ui.input("rate").fill("fast");
  await ui.button("Create").click();
  await expect(ui.main.getByRole("alert")).toContainText("The config is not valid");
  await expect(ui.input("rate")).toHaveAttribute("aria-invalid", "true");
  await ui.input("rate").fill("5");
  await ui.input("topic (required)").fill(topic);
  await ui.submit("Create", { lands });
  await expect(ui.cells("Tasks")).toContainText(["Task 0", "Running"]);
  await api.shows(`/topics/${topic}/records`, `"offset"`);
  await expect(ui.main.getByRole("link", { name: topic })).toBeVisible();

  await ui.tab("Config");
  await expect(ui.input("rate")).toHaveValue("5");
  await ui.input("tasks.max").fill("2");
  await ui.submit("Save and restart", { lands });
  await expect(ui.column("Tasks", 2)).toHaveText(["Running", "Running"]);

  await ui.button("Pause").click();
  await ui.submit("Pause");
  await expect(ui.column("Tasks", 2)).toHaveText(["Paused", "Paused"]);
  await ui.button("Resume").click();
  await ui.submit("Resume");
  await expect(ui.column("Tasks", 2)).toHaveText(["Running", "Running"]);

  await ui.button("Delete").click();
  await ui.submit("Delete", { lands: "/connectors" });
  await expect(ui.rows("Connectors", "shop-website")).toBeVisible();
  await expect(ui.rows("Connectors", name)).toHaveCount(0);
});

test("a failed connector shows its error, and runs after a restart @change", async ({ ui, api }) => {
  const [topic, name] = [await api.topic(), unique("sink")];
  const config = {
    "connector.class": "FileStreamSink",
    topics: topic,
    file: "/dev/null",
    "value.converter": "org.apache.kafka.connect.json.JsonConverter",
    "value.converter.schemas.enable": "false",
    "errors.missed.records": "warn",
  };
  await api.call("POST", "/connect/connectors", { name, config });
  for (const restart of ["Restart", "Restart task 0"]) {
    await api.write(topic, [{ value: "this is not JSON" }]);
    await ui.visit("/connectors");
    await expect(ui.cells("Connectors", name)).toContainText([name, "Failed", "Sink", "0 of 1"]);
    await ui.main.getByRole("link", { name }).click();
    await expect(ui.code("Task 0 has failed")).toContainText(/json/i);
    await ui.audit();
    await api.call("POST", `/topics/${topic}/trim`, { before: "end" });
    await ui.button(restart).click();
    await ui.submit("Restart");
    await expect(ui.column("Tasks", 2)).toHaveText(["Running"]);
    await expect(ui.code("Task 0 has failed")).toHaveCount(0);
    await expect(ui.main).toContainText("were deleted before the sink had written them");
  }
  await api.call("DELETE", `/connect/connectors/${name}`);
});

test("a source's snapshots are shown and started, and a config's warnings come before it is saved", async ({
  ui,
  api,
  page,
}) => {
  const [topic, name] = [await api.topic(), unique("source")];
  const config = { "connector.class": "DatagenSource", topic, raet: "1" };
  await api.call("POST", "/connect/connectors", { name, config });
  // Only a database takes snapshots, so the status gets one here.
  await page.route(`**/connectors/${name}/status`, async (route) => {
    const status = (await (await route.fetch()).json()) as { tasks: { progress: object }[] };
    const snapshots = [{ table: "public.orders", state: "running", reason: "requested", rows: 7, estimated_rows: 9 }];
    for (const task of status.tasks) task.progress = { ...task.progress, snapshots };
    await route.fulfill({ json: status });
  });
  await page.route(`**/connectors/${name}/snapshots`, (route) => route.fulfill({ status: 202, json: {} }));
  await ui.visit(`/connectors/${name}`);
  await expect(ui.cells("Snapshots")).toContainText(["public.orders", "Running", "7", "9", "requested"]);
  await ui.audit();
  await ui.button("Start snapshot").click();
  await page.getByRole("dialog").getByLabel("Table").fill("public.items");
  const sent = page.waitForRequest(`**/connectors/${name}/snapshots`);
  await page.getByRole("dialog").getByRole("button", { name: "Start", exact: true }).click();
  expect((await sent).postDataJSON()).toEqual({ table: "public.items" });
  await expect(page.getByRole("dialog")).toHaveCount(0);
  await page.unrouteAll({ behavior: "wait" });

  await ui.tab("Config");
  await ui.button("Save and restart").click();
  await expect(ui.main).toContainText("check their spelling: raet");
  await ui.submit("Save and restart anyway", { lands: `/connectors/${name}` });
  await api.call("DELETE", `/connect/connectors/${name}`);
});
