import { QueryCache, QueryClient } from "@tanstack/react-query";
import createClient from "openapi-fetch";
import { base } from "../lib/cluster";
import type { components, paths } from "./schema";

export const prefix = `${base}/api/v1`;

/** The types of the OpenAPI document. */
export type Api = components["schemas"];

type Paths = { [P in keyof paths as P extends `/api/v1${infer Rest}` ? Rest : never]: paths[P] };

class ResponseError extends Error {
  status = 0;
}

/** The HTTP status of a failed request, or 0 if there was no response. */
export function statusOf(error: Error): number {
  return error instanceof ResponseError ? error.status : 0;
}

/** Like fetch, but a failure is an error with the server's message. */
export async function send(request: Request): Promise<Response> {
  const response = await fetch(request).catch((cause: unknown) => {
    throw request.signal.aborted ? cause : new Error("the console's server does not respond", { cause });
  });
  if (response.ok) return response;
  const body = (await response.json().catch(() => null)) as { message?: string } | null;
  const error = new ResponseError(body?.message ?? `the server responded with status ${response.status}`);
  error.status = response.status;
  throw error;
}

export const api = createClient<Paths>({ baseUrl: prefix, fetch: send });

/** Returns the body of a call of api, which has thrown if there is none. */
export async function body<Data>(call: Promise<{ data?: Data }>): Promise<Data> {
  return (await call).data as Data;
}

/** Calls a route that the OpenAPI document does not describe. */
export async function request<Data>(
  method: string,
  path: string,
  content?: unknown,
  signal?: AbortSignal,
): Promise<Data> {
  const json =
    content === undefined ? {} : { body: JSON.stringify(content), headers: { "Content-Type": "application/json" } };
  const text = await (await send(new Request(prefix + path, { method, signal, ...json }))).text();
  return (text ? JSON.parse(text) : null) as Data;
}

/** Fills names into a path, as in path`/topics/${name}`. */
export function path(parts: TemplateStringsArray, ...names: (string | number)[]): string {
  return String.raw({ raw: parts }, ...names.map(encodeURIComponent));
}

export const queryClient: QueryClient = new QueryClient({
  // The browser may be offline while the console, on loopback, is not.
  defaultOptions: {
    queries: { retry: false, networkMode: "always", gcTime: 60_000 },
    mutations: { networkMode: "always" },
  },
  queryCache: new QueryCache({
    onError(error, query) {
      if (statusOf(error) === 401 && query.queryKey[0] !== "session")
        void queryClient.invalidateQueries({ queryKey: ["session"] });
    },
  }),
});
