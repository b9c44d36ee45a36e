import { expect, test } from "./fixtures";
import { shopScreens } from "./screens";

test("every screen opens by its link, and passes axe", async ({ ui, api }) => {
  await api.shopIsOpen();
  const others = [
    ["/new-connector", "HDFS Sink"],
    ["/no/such/page", "There is no such page"],
  ] as const;
  for (const [address, text] of [...shopScreens, ...others]) {
    await test.step(address, async () => {
      await ui.visit(address);
      await expect(ui.main).toContainText(text);
      await ui.audit();
    });
  }
});
