import { moldau, run } from "./cluster";
import { expect, test } from "./fixtures";
import type { Ui } from "./ui";

async function expectSmallPage({ page }: Ui): Promise<void> {
  expect(await page.evaluate(() => document.querySelectorAll("*").length)).toBeLessThan(25_000);
  expect(await page.evaluate(() => document.body.textContent?.length)).toBeLessThan(500_000);
}

test("a 50 MB record shows its start, and downloads whole", async ({ ui, api }) => {
  const topic = await api.topic([], { configs: { "max.message.bytes": "60000000" } });
  const value = JSON.stringify({ items: Array.from({ length: 2_500_000 }, () => "seventeen letters") });
  await run("moldau", ["put", topic, "--batch-bytes", "60000000", "--timeout", "60s"], { input: value });
  await ui.visit(`/topics/${topic}`);
  await ui.openRecord(0);
  await expect(ui.code("Value")).toContainText("seventeen letters");
  await expect(ui.main).toContainText("The download has all 50 MB");
  await expectSmallPage(ui);
  await ui.code("View of the value").getByRole("button", { name: "Hex" }).click();
  await expect(ui.code("Value")).toContainText("7b 22 69 74 65 6d 73");
  await expectSmallPage(ui);
  const file = await ui.download(ui.main.getByRole("link", { name: "Download the value" }));
  expect(file.equals(Buffer.from(value))).toBe(true);
});

test("a scan can be stopped, and goes on when asked", async ({ ui, api, page }) => {
  // The filter takes a million steps for each record, so the scan would last for minutes.
  const value = { a: Array.from({ length: 100 }, (_, i) => i) };
  const topic = await api.topic(Array.from({ length: 10_000 }, () => ({ value })));
  const filter = "any(value.a, any(value.a, any(value.a, # < 0)))";
  const scanning = new Set<unknown>();
  page.on("request", (request) => request.url().includes("/records?") && scanning.add(request));
  page.on("requestfinished", (request) => scanning.delete(request));
  page.on("requestfailed", (request) => scanning.delete(request));
  await page.goto(`/topics/${topic}?filter=${encodeURIComponent(filter)}`);
  for (let round = 0; round < 2; round++) {
    const tally = ui.main.getByText(/shown of [\d,]+ scanned/);
    await expect(tally).not.toHaveText(await tally.innerText());
    await ui.button("Stop").click();
    await expect(ui.main).toContainText("No match so far");
    await expect.poll(() => scanning.size).toBe(0);
    await ui.button("Keep searching").click();
  }
});

test("10,000 topics scroll, sort, filter and are found", async ({ ui, page }) => {
  for (let from = 0; from < 10_000; from += 1000)
    await moldau(
      "topic",
      "create",
      "--timeout",
      "2m",
      ...Array.from({ length: 1000 }, (_, i) => `many-${String(from + i).padStart(4, "0")}`),
    );
  await ui.visit("/topics?q=many-");
  await expect(ui.main).toContainText("10,000 topics");
  await page.keyboard.press("End");
  await expect(ui.main.getByRole("link", { name: "many-9999" })).toBeInViewport();
  expect(await ui.rows("Topics").count()).toBeLessThan(100);
  await ui.audit();
  await ui.button("Topic").click();
  await ui.button("Topic").click();
  await expect(ui.rows("Topics").first()).toContainText("many-9999");
  await ui.input("Filter topics").fill("many-123");
  await expect(ui.rows("Topics")).toHaveCount(10);
  for (const address of ["/", "/flow"]) {
    await ui.visit(address);
    await expect(ui.main).not.toContainText("Unreachable");
    await expectSmallPage(ui);
  }
  await page.keyboard.press("/");
  await ui.dialog.getByRole("combobox").fill("many 777");
  await expect(ui.dialog.getByRole("option")).toHaveCount(10);
  await page.keyboard.press("Enter");
  await expect(ui.title).toHaveText("many-0777");
});
