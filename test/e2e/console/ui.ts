import { expect, test, type Locator, type Page } from "@playwright/test";
import axe from "axe-core";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "./cluster";

/** How a change is made: by its button, or by the command that the page shows for it. */
export type Via = "page" | "sh";

interface Submission {
  /** Where the page goes after the change. */
  lands?: string;
  /** What the command reads: its standard input, and files by name. */
  input?: string;
  files?: Record<string, string>;
}

/** The rules whose outcome depends on the theme. */
const colorRules = ["color-contrast", "link-in-text-block"];

/** The console as a user sees it. */
export class Ui {
  readonly main: Locator;
  readonly dialog: Locator;
  readonly title: Locator;

  constructor(
    readonly page: Page,
    private readonly via: Via,
  ) {
    this.main = page.getByRole("main");
    this.dialog = page.getByRole("dialog");
    this.title = page.getByRole("heading", { level: 1 });
  }

  async visit(address: string): Promise<void> {
    await this.page.goto(address);
    await this.loaded();
  }

  async loaded(): Promise<void> {
    await expect(this.title).toBeVisible();
    await expect(this.page.locator(".skeleton")).toHaveCount(0);
  }

  async logIn(user: string, password: string): Promise<void> {
    await this.input("User").fill(user);
    await this.input("Password").fill(password);
    await this.button("Log in").click();
  }

  async tab(name: string): Promise<void> {
    const link = this.page.getByRole("navigation", { name: "Sections" }).getByRole("link", { name });
    await link.click();
    await expect(link).toHaveAttribute("aria-current", "page");
  }

  button(name: string): Locator {
    return this.main.getByRole("button", { name, exact: true });
  }

  /** An input of the open dialog. */
  field(label: string): Locator {
    return this.dialog.getByLabel(label, { exact: true });
  }

  /** An input of the screen. */
  input(label: string): Locator {
    return this.main.getByLabel(label, { exact: true });
  }

  rows(table: string, hasText?: string | RegExp): Locator {
    return this.page.getByRole("table", { name: table, exact: true }).locator("tr.item", { hasText });
  }

  cells(table: string, hasText?: string | RegExp): Locator {
    return this.rows(table, hasText).locator("td");
  }

  /** The cells of a column, which is counted from 1. */
  column(table: string, place: number): Locator {
    return this.rows(table).locator(`td:nth-child(${place})`);
  }

  /** The value beside a label, among figures or facts. */
  fact(label: string): Locator {
    return this.main.locator(`dt:text-is(${JSON.stringify(label)}) + dd`);
  }

  /** A box of code, such as the value of the open record. */
  code(name: string): Locator {
    return this.main.getByRole("group", { name, exact: true });
  }

  async openRecord(offset: number, partition = 0): Promise<void> {
    await this.button(`Open offset ${offset} of partition ${partition}`).click();
    await expect(this.page.getByRole("complementary", { name: "Record" })).toContainText(`offset ${offset}`);
    await this.loaded();
  }

  async download(link: Locator): Promise<Buffer> {
    const [download] = await Promise.all([this.page.waitForEvent("download"), link.click()]);
    return readFileSync(await download.path());
  }

  /** Makes the change of the open dialog, or else of the screen's form. */
  async submit(verb: string, submission: Submission = {}): Promise<void> {
    const form = (await this.dialog.count()) > 0 ? this.dialog : this.main;
    const button = form.getByRole("button", { name: verb, exact: true });
    await expect(button).toBeEnabled();
    if (this.via === "sh") {
      await this.runCommand(form, submission);
      return this.visit(submission.lands ?? this.page.url());
    }
    await this.audit();
    await button.click();
    await expect(this.dialog).toHaveCount(0);
    if (submission.lands) await expect(this.page).toHaveURL(submission.lands);
  }

  /** Presses a button of the open dialog, whose change must be rejected. */
  async rejected(verb: string, reason: RegExp): Promise<void> {
    await this.dialog.getByRole("button", { name: verb, exact: true }).click();
    await expect(this.dialog.getByRole("alert")).toContainText(reason);
    await this.audit();
  }

  /** Copies the command that a part of the page shows, and returns what it prints in sh. */
  async runCommand(within: Locator, { input, files = {} }: Submission = {}): Promise<string> {
    await within.getByRole("button", { name: "Copy the command" }).click();
    await expect(within.getByRole("button", { name: "Copied" })).toBeVisible();
    const command = await this.page.evaluate(() => navigator.clipboard.readText());
    expect(command, "it names this cluster").toMatch(/ (-b |--url https?:\/\/|--registry https?:\/\/)127\.0\.0\.1:/);
    expect(command, "a terminal would act on a control character").not.toMatch(/(?!\n)\p{Cc}/u);
    const cwd = test.info().outputPath("sh");
    mkdirSync(cwd, { recursive: true });
    for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text);
    return run("sh", ["-ec", command], { input, cwd });
  }

  /** Fails the test if axe finds a serious or critical violation in either theme. */
  async audit(): Promise<void> {
    if (this.via === "sh") return; // the same screens are audited when their buttons are pressed
    await this.loaded();
    // The content security policy forbids a script element, but does not apply to the debugger.
    if (!(await this.page.evaluate(() => "axe" in window))) await this.page.evaluate(`${axe.source};0`);
    for (const theme of ["dark", "light"] as const) {
      await this.page.emulateMedia({ colorScheme: theme });
      await expect(this.page.locator("html")).toHaveAttribute("data-theme", theme);
      const found = await this.page.evaluate(violations, theme === "dark" ? colorRules : undefined);
      expect.soft(found, `axe in the ${theme} theme at ${this.page.url()}`).toEqual([]);
    }
  }
}

/** Runs in the page. */
async function violations(rules?: string[]): Promise<string[]> {
  const options: axe.RunOptions = { preload: false, resultTypes: ["violations"], ...(rules && { runOnly: rules }) };
  const results = await (window as unknown as { axe: typeof axe }).axe.run(document, options);
  return results.violations
    .filter(({ impact }) => impact === "serious" || impact === "critical")
    .map(({ id, nodes }) => `${id}: ${nodes[0]?.html} ${nodes[0]?.failureSummary} (${nodes.length} in all)`);
}
