// Ways to the cluster that do not go through the page.
import { expect, type APIRequestContext } from "@playwright/test";
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";

/** Only a secured cluster has one. */
export const adminPassword = process.env.ADMIN_PASSWORD;

export function setting(name: string): string {
  const value = process.env[name];
  if (!value) throw new Error(`${name} is not set; start the tests with run.sh`);
  return value;
}

export function unique(prefix: string): string {
  return `${prefix}-${randomBytes(3).toString("hex")}`;
}

/** Runs a program to its end, and returns its output. It throws unless the status is 0. */
export function run(program: string, args: string[], { input = "", cwd = "" } = {}): Promise<string> {
  setting("MOLDAU_BROKERS"); // without it, commands would go to the default address
  const child = spawn(program, args, { cwd: cwd || undefined });
  let [output, errors] = ["", ""];
  child.stdout.setEncoding("utf8").on("data", (text: string) => (output += text));
  child.stderr.setEncoding("utf8").on("data", (text: string) => (errors += text));
  child.stdin.on("error", () => {}).end(input); // it need not read its input
  return new Promise((resolve, reject) => {
    child.on("error", reject).on("close", (status) => {
      if (status === 0) resolve(output);
      else reject(new Error(`${program} ${args.join(" ").slice(0, 500)}: status ${status}\n${errors}`));
    });
  });
}

export function moldau(...args: string[]): Promise<string> {
  return run("moldau", args);
}

export interface NewRecord {
  key?: string;
  key_base64?: string;
  value?: unknown;
  value_base64?: string;
  headers?: { name: string; name_base64?: string; value?: string | null; value_base64?: string }[];
  partition?: number;
  timestamp_ms?: number;
}

export function path(parts: TemplateStringsArray, ...names: string[]): string {
  return String.raw({ raw: parts }, ...names.map(encodeURIComponent));
}

/** The HTTP API, as one user. */
export class Api {
  constructor(
    private readonly requests: APIRequestContext,
    private readonly login?: string,
  ) {}

  as(user: string, password: string): Api {
    return new Api(this.requests, `${user}:${password}`);
  }

  private send(method: string, route: string, data?: object) {
    const headers = this.login ? { Authorization: `Basic ${Buffer.from(this.login).toString("base64")}` } : undefined;
    return this.requests.fetch(`/api/v1${route}`, { method, data, headers });
  }

  async status(method: string, route: string, data?: object): Promise<number> {
    return (await this.send(method, route, data)).status();
  }

  /** Returns the body of a response, which must be a success. */
  async call(method: string, route: string, data?: object): Promise<string> {
    const response = await this.send(method, route, data);
    const text = await response.text();
    if (!response.ok()) throw new Error(`${method} ${route}: ${response.status()} ${text}`);
    return text;
  }

  /** Waits until the body of a GET contains a text. */
  async shows(route: string, text: string): Promise<void> {
    await expect.poll(async () => (await this.send("GET", route)).text()).toContain(text);
  }

  async topic(records: NewRecord[] = [], settings: object = {}): Promise<string> {
    const name = unique("topic");
    await this.call("POST", "/topics", { name, partitions: 1, ...settings });
    if (records.length > 0) await this.write(name, records);
    return name;
  }

  async write(topic: string, records: NewRecord[]): Promise<void> {
    expect(await this.call("POST", `/topics/${topic}/records`, { records })).not.toMatch(/"error":"[^"]/);
  }

  /** Waits until all parts of dev --demo run. */
  async shopIsOpen(): Promise<void> {
    await this.shows("/queues/shop-mailer/dead-letters", "thank you");
    await this.shows("/groups/shop-billing", "billing-2");
    await this.shows("/topics/shop-sales/records", "revenue");
    await this.shows("/topics/shop-clicks/records", `"offset"`);
    await this.shows("/connect/connectors/shop-archive/status", "RUNNING");
  }
}

/** Records whose values are {"n": 0} and so on. */
export function numbered(count: number): NewRecord[] {
  return Array.from({ length: count }, (_, n) => ({ key: `key-${n}`, value: { n } }));
}

export function avro(...fields: object[]): string {
  return JSON.stringify({ type: "record", name: "Item", fields: [{ name: "id", type: "long" }, ...fields] });
}
