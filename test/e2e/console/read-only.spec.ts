import { setting } from "./cluster";
import { expect, test } from "./fixtures";
import { shopScreens } from "./screens";

test.use({ baseURL: process.env.READ_ONLY_URL });

test("a read-only console shows every screen, and offers and accepts no change", async ({ ui, api, page }) => {
  setting("READ_ONLY_URL");
  await api.shopIsOpen();
  const change =
    /^(Create|Add|Delete|Edit|Unset|Produce a|Produce$|Reset|Redrive|Register|New|Change|Pause|Restart|Save|Revoke)/;
  const controls = ui.main.locator(":is(button, a.button):not(th *)");
  for (const [address, text] of shopScreens) {
    await ui.visit(address);
    await expect(ui.main).toContainText(text);
    const labels = await controls.evaluateAll((all) => all.map((e) => e.ariaLabel ?? e.textContent ?? ""));
    expect
      .soft(
        labels.filter((label) => change.test(label)),
        address,
      )
      .toEqual([]);
  }
  await expect(page.getByText("Read-only", { exact: true })).toBeVisible();
  await ui.visit("/new-connector?plugin=moldau.DatagenSourceConnector");
  await expect(ui.main).toContainText("This console is read-only");
  await ui.audit();
  expect(await api.status("DELETE", "/topics/shop-orders")).toBe(403);
  expect(await api.status("DELETE", "/connect/connectors/shop-website")).toBe(403);
  expect(await api.status("POST", "/topics/shop-emails/records", { value: "x" })).toBe(403);
});
