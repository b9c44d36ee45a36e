// Kafka Connect's REST API, as the console forwards it.
import { path, request } from "./client";
import { polled, slowly } from "./queries";

export interface Status {
  state: string;
  worker_id: string;
  trace?: string;
}

export interface Task extends Status {
  id: number;
  /** Only Moldau's workers report it. */
  progress?: {
    records: number;
    failed_records: number;
    last_progress?: number;
    stalled: boolean;
    waiting?: string;
    failures: number;
    last_failure?: string;
    last_failure_at?: number;
    notice?: string;
    notice_at?: number;
    /** The latest first. */
    earlier_notices?: { text: string; at: number }[];
    missing_topics?: string[];
    /** Present while a source runs that takes snapshots on request. */
    snapshots?: Snapshot[];
  };
}

export interface Snapshot {
  table: string;
  state: string;
  reason: string;
  rows: number;
  estimated_rows: number;
}

export interface ConnectorStatus {
  name: string;
  type: string;
  connector: Status;
  tasks: Task[];
  /** About the config. Only Moldau's workers report them. */
  warnings?: string[];
}

export type Config = Record<string, string>;

export interface Plugin {
  class: string;
  type: string;
  version?: string;
}

export interface Setting {
  name: string;
  type: string;
  required: boolean;
  default_value: string | null;
  documentation: string | null;
}

export interface Validation {
  error_count: number;
  configs: { definition: Setting | null; value: { name: string; recommended_values: string[]; errors: string[] } }[];
  warnings?: string[];
}

export function connect<Data>(method: string, route: string, content?: unknown, signal?: AbortSignal): Promise<Data> {
  return request<Data>(method, `/connect${route}`, content, signal);
}

export const connectorsQuery = polled(["connectors"], (signal) =>
  connect<Record<string, { status?: ConnectorStatus; info?: { config: Config } }>>(
    "GET",
    "/connectors?expand=status&expand=info",
    undefined,
    signal,
  ),
);

export const pluginsQuery = polled(
  ["plugins"],
  (signal) => connect<Plugin[]>("GET", "/connector-plugins", undefined, signal),
  slowly,
);

export const statusQuery = (name: string) =>
  polled(
    ["connector", name],
    (signal) => connect<ConnectorStatus>("GET", path`/connectors/${name}/status`, undefined, signal),
    2000,
  );

export const configQuery = (name: string) =>
  polled(
    ["connector config", name],
    (signal) => connect<Config>("GET", path`/connectors/${name}/config`, undefined, signal),
    slowly,
  );

export const connectorTopicsQuery = (name: string) =>
  polled(["connector topics", name], async (signal) => {
    const byName = await connect<Record<string, { topics: string[] }>>(
      "GET",
      path`/connectors/${name}/topics`,
      undefined,
      signal,
    );
    return byName[name]?.topics ?? [];
  });

export const settingsQuery = (plugin: string) =>
  polled(
    ["plugin", plugin],
    (signal) => connect<Setting[]>("GET", path`/connector-plugins/${plugin}/config`, undefined, signal),
    slowly,
  );

export function validate(config: Config): Promise<Validation> {
  return connect("PUT", path`/connector-plugins/${config["connector.class"] ?? ""}/config/validate`, config);
}

/** The state of a connector as a whole: a failed, stalled or waiting task shows. */
export function overallState({ connector, tasks }: ConnectorStatus): string {
  return (
    ["FAILED", "STALLED", "WAITING"].find((state) => tasks.some((task) => taskState(task) === state)) ?? connector.state
  );
}

export function taskState({ state, progress }: Task): string {
  if (state !== "RUNNING") return state;
  if (progress?.stalled) return "STALLED";
  return progress?.missing_topics ? "WAITING" : state;
}

export function shortClass(name: string): string {
  return name.slice(name.lastIndexOf(".") + 1);
}
