// The schema registry's REST API, as the console forwards it.
import { prettify } from "../lib/json";
import { path, request } from "./client";
import { polled, slowly } from "./queries";

export type Format = "AVRO" | "PROTOBUF" | "JSON";

export const formatNames: Record<Format, string> = { AVRO: "Avro", PROTOBUF: "Protobuf", JSON: "JSON Schema" };

export const levels = [
  "BACKWARD",
  "BACKWARD_TRANSITIVE",
  "FORWARD",
  "FORWARD_TRANSITIVE",
  "FULL",
  "FULL_TRANSITIVE",
  "NONE",
];

export interface Reference {
  name: string;
  subject: string;
  version: number;
}

export interface Version {
  subject: string;
  version: number;
  id: number;
  /** Absent for Avro. */
  schemaType?: Format;
  schema: string;
  references?: Reference[];
}

export function registry<Data>(method: string, route: string, content?: unknown, signal?: AbortSignal): Promise<Data> {
  return request<Data>(method, `/registry${route}`, content, signal);
}

function get<Data>(route: string) {
  return polled(["registry", route], (signal) => registry<Data>("GET", route, undefined, signal), slowly);
}

export const subjectsQuery = get<string[]>("/subjects");
export const versionsQuery = (subject: string) => get<number[]>(path`/subjects/${subject}/versions`);
export const versionQuery = (subject: string, version: string | number) =>
  get<Version>(path`/subjects/${subject}/versions/${version}`);
export const usesQuery = (id: string) => get<Pick<Version, "subject" | "version">[]>(path`/schemas/ids/${id}/versions`);
export const levelQuery = (subject: string) =>
  get<{ compatibilityLevel: string }>(path`/config/${subject}?defaultToGlobal=true`);

/** The text of a schema as people read it. */
export function readable({ schemaType, schema }: Version): string {
  return schemaType === "PROTOBUF" ? schema : `${prettify(schema)}\n`;
}
