import { test as base, expect, type Page } from "@playwright/test";
import { spawn, type ChildProcess } from "node:child_process";
import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { adminPassword, Api, setting } from "./cluster";
import { Ui, type Via } from "./ui";

export { expect };

export interface Options {
  via: Via;
  /** On a secured cluster, the browser starts with the admin's session. */
  loggedIn: boolean;
}

interface Fixtures {
  ui: Ui;
  /** As the admin, if there are logins. */
  api: Api;
  /** Starts moldau, and stops it after the test. */
  background: (...args: string[]) => ChildProcess;
}

const dist = new URL("../../../internal/console/dist", import.meta.url).pathname;
const types: Record<string, string> = { js: "text/javascript", css: "text/css", svg: "image/svg+xml" };

/** Serves the built page with the server's headers, which saves linking the binary. */
async function serveFreshPage(page: Page): Promise<void> {
  await page.route(/^https?:\/\/[^/]+\/(?!api\/)/, async (route) => {
    const { pathname } = new URL(route.request().url());
    if (!pathname.startsWith("/assets/"))
      return route.fulfill({ response: await route.fetch(), body: readFileSync(`${dist}/index.html`) });
    const body = gunzipSync(readFileSync(`${dist}${pathname}.gz`));
    return route.fulfill({ body, contentType: types[pathname.split(".").at(-1) ?? ""] });
  });
}

/** Collects exceptions, alerts and logged errors, among which are violations of the content security policy. */
function watch(page: Page): string[] {
  const problems: string[] = [];
  page.on("pageerror", (error) => problems.push(String(error)));
  page.on("dialog", (alert) => {
    problems.push(`alert: ${alert.message()}`);
    void alert.dismiss();
  });
  page.on("console", (message) => {
    const failedRequest =
      message.text().startsWith("Failed to load resource") && message.location().url.includes("/api/");
    if (message.type() === "error" && !failedRequest) problems.push(message.text());
  });
  return problems;
}

export const test = base.extend<Options & Fixtures>({
  via: ["page", { option: true }],
  loggedIn: [true, { option: true }],
  permissions: ["clipboard-read", "clipboard-write"],

  ui: async ({ page, via, loggedIn }, provide) => {
    if (process.env.FRESH_PAGE) await serveFreshPage(page);
    if (adminPassword && loggedIn)
      await expect(
        await page.request.post("/api/v1/session", { data: { user: "admin", password: adminPassword } }),
      ).toBeOK();
    const problems = watch(page);
    await provide(new Ui(page, via));
    expect(problems, "errors in the page").toEqual([]);
  },

  api: ({ request }, provide) => provide(new Api(request, adminPassword && `admin:${adminPassword}`)),

  // oxlint-disable-next-line no-empty-pattern -- Playwright reads a fixture's needs from this pattern
  background: async ({}, provide) => {
    setting("MOLDAU_BROKERS");
    const children: ChildProcess[] = [];
    await provide((...args) => {
      const child = spawn("moldau", args, { stdio: ["pipe", "ignore", "inherit"] });
      children.push(child);
      return child;
    });
    for (const child of children) child.kill("SIGINT");
  },
});
