import { setting, unique } from "./cluster";
import { expect, test } from "./fixtures";

test.use({ loggedIn: false });

test("a deep link leads through the login, and a logout ends the session", async ({ ui, api, page }) => {
  await api.shopIsOpen();
  const link = "/topics/shop-orders?tab=configs&q=retention";
  await ui.visit(link);
  await expect(ui.title).toHaveText("Log in to Moldau");
  await ui.logIn("admin", "wrong");
  await expect(ui.main.getByRole("alert")).toHaveText("Wrong user name or password");
  await ui.audit();
  await ui.logIn("admin", setting("ADMIN_PASSWORD"));
  await expect(ui.rows("Configs", /^retention.ms/)).toContainText("21600000");
  await expect(page).toHaveURL(link);
  expect(await page.evaluate(() => document.cookie + JSON.stringify([localStorage, sessionStorage]))).toBe("[{},{}]");

  const cookies = await page.context().cookies();
  await page.getByRole("button", { name: "Log out" }).click();
  await expect(ui.title).toHaveText("Log in to Moldau");
  await page.context().addCookies(cookies);
  expect((await page.request.get("/api/v1/topics")).status()).toBe(401);
});

test("the page of a deleted user returns to the login", async ({ ui, api, page }) => {
  const user = `${unique("user")} <b>ž=,</b>`;
  const route = `/users/${encodeURIComponent(user)}`;
  await api.call("PUT", route, { password: "a-password" });
  await ui.visit("/groups");
  await ui.logIn(user, "a-password");
  await expect(page.getByRole("complementary")).toContainText(user);
  await api.call("DELETE", route);
  await expect(ui.title).toHaveText("Log in to Moldau");
});
