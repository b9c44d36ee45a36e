// run.sh starts the cluster that each project needs, and names it in the environment.
import { defineConfig } from "@playwright/test";
import type { Options } from "./fixtures";

function specs(...names: string[]): string[] {
  return names.map((name) => `${name}.spec.ts`);
}

const anyKafka = specs("topics", "records", "groups");
const changes = [...anyKafka, ...specs("queues", "schemas", "connectors", "tables", "security", "cluster", "text")];
const screens = [...specs("tour", "shop"), ...changes];

export default defineConfig<Options>({
  workers: 1,
  retries: 0,
  forbidOnly: true,
  timeout: 600_000,
  expect: { timeout: 60_000 },
  reporter: "list",
  outputDir: process.env.RESULTS,
  use: {
    baseURL: process.env.CONSOLE_URL,
    actionTimeout: 60_000,
    ignoreHTTPSErrors: true, // dev --secure makes a CA of its own
    viewport: { width: 1440, height: 900 },
    timezoneId: "Asia/Kolkata", // a zone that differs from the server's, and not by whole hours
    reducedMotion: "reduce",
    screenshot: "only-on-failure",
    launchOptions: {
      executablePath: "/usr/bin/chromium-headless-shell",
      chromiumSandbox: process.getuid?.() !== 0,
      args: ["--disable-gpu"],
    },
  },
  projects: [
    { name: "short", testMatch: specs("tour") },
    { name: "plain", testMatch: [...screens, ...specs("read-only")], grepInvert: /@secure/ },
    { name: "commands", testMatch: changes, grep: /@change/, grepInvert: /@secure/, use: { via: "sh" } },
    { name: "outage", testMatch: specs("outage") },
    { name: "secure", testMatch: [...screens, ...specs("login", "rights")], grepInvert: /@plain/ },
    { name: "single", testMatch: specs("empty", "large") },
    { name: "tiered", testMatch: specs("tiered") },
    { name: "links", testMatch: specs("links") },
    { name: "team", testMatch: specs("team") },
    { name: "kafka", testMatch: [...anyKafka, ...specs("kafka")] },
  ],
});
