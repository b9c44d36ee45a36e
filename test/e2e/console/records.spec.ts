import { moldau, numbered } from "./cluster";
import { expect, test } from "./fixtures";

test("produce text, JSON, bytes, a tombstone and a copy @change", async ({ ui, api }) => {
  const topic = await api.topic([], { partitions: 2 });
  const exact = `{"id":9007199254740993,"tags":["a b"]}`;
  await ui.visit(`/topics/${topic}`);
  for (const [key, format, value] of [
    ["text", "Text or JSON, as typed", "-it's\ntwo lines"],
    ["json", "Text or JSON, as typed", exact],
    ["bytes", "Base64", "AP8BQQ=="],
    ["gone", "Null", ""],
  ] as const) {
    await ui.button("Produce").click();
    await ui.field("Key").fill(key);
    await ui.field("Value").fill(value);
    await ui.field("Value format").selectOption(format);
    await ui.field("Partition").fill("1");
    await ui.dialog.getByRole("button", { name: "Add header" }).click();
    await ui.field("Name of header 1").fill("trace");
    await ui.field("Value of header 1").fill("a=b");
    await ui.submit("Produce");
    await expect(ui.rows("Records").first()).toContainText(key);
  }
  await expect(ui.column("Records", 5)).toHaveText(["null", "00 ff 01 41", /9007199254740993/, "-it's two lines"]);

  await ui.openRecord(1, 1);
  await expect(ui.code("Value")).toHaveText(`{ "id": 9007199254740993, "tags": [ "a b" ] }`);
  await expect(ui.fact("trace")).toHaveText("a=b");
  await ui.audit();
  await ui.code("View of the value").getByRole("button", { name: "Hex" }).click();
  await expect(ui.code("Value")).toContainText(`0000 7b 22 69 64 22 3a 39 30`);
  await ui.audit();
  await ui.button("Produce a copy").click();
  await ui.field("Partition").fill("0");
  await ui.submit("Produce");
  expect(await moldau("cat", topic, "-p", "0", "-n", "1", "-f", "%k %v %h{%k:%v}")).toBe(`json ${exact} trace:a=b`);

  await ui.visit(`/topics/${topic}?record=1:2`);
  await expect(ui.code("Value")).toHaveText("0000 00 ff 01 41 ...A");
  expect([...(await ui.download(ui.main.getByRole("link", { name: "Download the value" })))]).toEqual([0, 255, 1, 65]);
});

test("browse by offset and time, filter, and load more", async ({ ui, api, page }) => {
  const start = Math.floor(Date.now() / 60_000) * 60_000 - 3 * 3600_000;
  const topic = await api.topic(numbered(120).map((r, i) => ({ ...r, timestamp_ms: start + i * 60_000 })));
  const offsets = ui.column("Records", 3);
  await ui.visit(`/topics/${topic}`);
  await expect(offsets).toHaveCount(50);
  await expect(offsets.first()).toHaveText("119");
  await ui.button("Load more").click();
  await expect(offsets).toHaveCount(100);
  await ui.button("Load more").click();
  await expect(offsets).toHaveText(Array.from({ length: 120 }, (_, i) => String(119 - i)));
  await expect(ui.main).toContainText("No more records");

  await ui.input("Start").selectOption("Oldest first");
  await expect(offsets.first()).toHaveText("0");
  await ui.input("Start").selectOption("From an offset");
  await ui.input("Offset").fill("117");
  await ui.button("Read").click();
  await expect(offsets).toHaveText(["117", "118", "119"]);

  await ui.input("Start").selectOption("From a time");
  const local = new Date(start + 118 * 60_000 + 5.5 * 3600_000).toISOString().slice(0, 16); // the browser's zone
  await ui.input("Start time").fill(local);
  await ui.button("Read").click();
  await expect(offsets).toHaveText(["118", "119"]);
  await page.reload();
  await expect(offsets).toHaveText(["118", "119"]);
  await expect(ui.input("Start time")).toHaveValue(new RegExp(`^${local}`));
  await ui.audit();

  // The same instant in another zone, and an end.
  const utc = (minutes: number) => new Date(start + minutes * 60_000).toISOString().slice(0, 16);
  await ui.button("Options").click();
  await ui.input("Time zone").selectOption("UTC");
  await expect(ui.input("Start time")).toHaveValue(new RegExp(`^${utc(118)}`));
  await expect(ui.column("Records", 1).first()).toContainText(utc(118).slice(11));
  await ui.input("Start time").fill(utc(10));
  await ui.input("End time").fill(utc(12));
  await ui.button("Read").click();
  await expect(offsets).toHaveText(["10", "11"]);
  await ui.audit();
  await ui.input("Start").selectOption("Newest first");
  await expect(offsets.first()).toHaveText("11");
  await ui.input("End time").fill("");
  await ui.button("Read").click();
  await expect(offsets).toHaveCount(50);
  await ui.input("Filter").fill(`value.n % 50 == 7 && key startsWith "key-"`);
  await ui.input("Filter").press("Enter");
  await expect(offsets).toHaveText(["107", "57", "7"]);
  await expect(ui.main).toContainText("3 records shown of 120 scanned");
  await ui.input("Filter").fill("KEY-107");
  await ui.input("Filter").press("Enter");
  await expect(offsets).toHaveText(["107"]);
  await ui.input("Filter").fill("value.n >");
  await ui.input("Filter").press("Enter");
  await expect(ui.main).toContainText("That did not work");
  await ui.audit();
});

test("the live tail shows the new records that match", async ({ ui, api }) => {
  const topic = await api.topic([{ value: "wanted, but old" }], { partitions: 2 });
  await ui.visit(`/topics/${topic}?filter=${encodeURIComponent(`value contains "wanted"`)}`);
  await ui.button("Live").click();
  await expect(ui.main).toContainText("Following");
  await api.write(topic, [
    { value: "wanted first", partition: 0 },
    { value: "other", partition: 0 },
  ]);
  await expect(ui.column("Records", 5)).toHaveText(["wanted first"]);
  await api.write(topic, [{ value: "wanted second", partition: 1 }]);
  await expect(ui.column("Records", 5)).toHaveText(["wanted second", "wanted first"]);
  await ui.audit();
  await ui.button("Live").click();
  await expect(ui.rows("Records")).toHaveCount(3);
});

test("export the selection as JSON lines and CSV", async ({ ui, api }) => {
  const topic = await api.topic(numbered(10));
  const link = ui.dialog.getByRole("link", { name: "Download" });
  await ui.visit(`/topics/${topic}?from=4&filter=${encodeURIComponent("value.n != 5")}`);
  await ui.button("Export").click();
  await ui.field("At most").fill("3");
  await ui.audit();
  const printed = await ui.runCommand(ui.dialog);
  const lines = String(await ui.download(link));
  expect(lines.match(/"offset":\d+/g)).toEqual([`"offset":4`, `"offset":6`, `"offset":7`]);
  expect(lines).toBe(printed);

  await expect(ui.dialog).toHaveCount(0);
  await ui.button("Export").click();
  await ui.field("Format").selectOption("csv");
  const rows = String(await ui.download(link))
    .trimEnd()
    .split("\r\n");
  expect(rows).toHaveLength(6);
  expect(rows[1]).toMatch(/^0,4,[^,]+,"key-4","{""n"":4}",/);
});

test("a copy has the same bytes, also beside an edit @change", async ({ ui, api }) => {
  const headers = [
    { name: "h", value: null },
    { name: "h", value: "" },
    { name: "", value: "two\r\nlines" },
    { name: "?", name_base64: "/w==", value_base64: "AP8=" },
  ];
  const topic = await api.topic([
    { key: "", value: "\ufeffa\r\nb", headers },
    { key_base64: "AAAAAAAAAAc=", value: "x".repeat(100_000) },
  ]);
  const stored = async (offset: number) => {
    const line = await moldau("cat", topic, "--from", String(offset), "-n", "1", "-o", "json", "--decode=false");
    return line.slice(line.indexOf(`"key"`));
  };
  await ui.visit(`/topics/${topic}?record=0:0`);
  await ui.button("Produce a copy").click();
  await ui.submit("Produce");
  expect(await stored(2)).toBe(await stored(0));

  await ui.button("Produce a copy").click();
  await ui.field("Value of header 2").fill("edited");
  await ui.submit("Produce");
  expect(await stored(3)).toBe((await stored(0)).replace(`"value":""`, `"value":"edited"`));

  await ui.visit(`/topics/${topic}?record=0:1`);
  await ui.button("Produce a copy").click();
  await ui.dialog.getByRole("button", { name: "Produce", exact: true }).click(); // its command is curl's
  expect(await stored(4)).toBe(await stored(1));
});

test("records of open and aborted transactions are marked, or hidden", async ({ ui, api, background }) => {
  const topic = await api.topic([{ value: "plain" }]);
  const values = ui.column("Records", 5);
  const showing = (texts: string[]) =>
    expect(async () => {
      await ui.button("Read").click();
      await expect(values).toHaveText(texts, { timeout: 2000 });
    }).toPass();
  const put = background("put", topic, "--atomic", "--transaction-timeout", "10m");
  put.stdin?.write("undone\n");
  await ui.visit(`/topics/${topic}`);
  await showing(["Uncommitted undone", "plain"]);
  put.kill("SIGINT");
  await showing(["Aborted undone", "plain"]);

  await ui.openRecord(1);
  await expect(ui.fact("Transaction")).toContainText("Aborted");
  await ui.button("Produce a copy").click();
  await expect(ui.dialog.getByRole("button", { name: "Produce", exact: true })).toBeDisabled();
  await ui.audit();
  await ui.dialog.getByRole("button", { name: "Cancel" }).click();
  await ui.button("Options").click();
  await ui.input("Transactions").selectOption("Committed only");
  await expect(values).toHaveText(["plain"]);
});

test("keys are read as Java's numbers, and a phone shows the value", async ({ ui, api, page }) => {
  const topic = await api.topic([{ key_base64: "f/////////8=", value: "on screen" }]);
  await ui.visit(`/topics/${topic}`);
  await ui.button("Options").click();
  await ui.input("Read keys as").selectOption("Long (64 bits)");
  await expect(ui.column("Records", 4)).toHaveText(["9223372036854775807"]);
  await page.setViewportSize({ width: 375, height: 1200 });
  await expect(ui.main.getByText("on screen")).toBeInViewport({ ratio: 1 });
});
