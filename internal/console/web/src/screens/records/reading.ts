import { useInfiniteQuery, useQueryClient } from "@tanstack/react-query";
import { useEffect, useState } from "react";
import { api, body, path, prefix, send, type Api } from "../../api/client";
import type { operations } from "../../api/schema";
import { stringifySearch, type Search } from "../../lib/search";

export type Row = Api["Record"];

export function isMasked({ key, value, headers }: Row): boolean {
  return [key, value, ...headers.map((h) => h.value)].some((payload) => payload?.masked);
}

/** Which records to read, as the API spells it. */
export type Selection = Formats & {
  from?: string;
  until?: string;
  partition?: string;
  filter?: string;
  isolation: "committed" | "uncommitted";
};

type Format = NonNullable<NonNullable<operations["getRecord"]["parameters"]["query"]>["key_format"]>;
export type Formats = { key_format?: Format; value_format?: Format };

/** The server rejects a format that it does not know. */
export function formatsOf({ key_format, value_format }: Search): Formats {
  return { key_format: key_format || undefined, value_format: value_format || undefined } as Formats;
}

export function selectionOf(address: Search): Selection {
  const { from, until, partition, filter, isolation } = address;
  return {
    from,
    until,
    partition,
    filter,
    isolation: isolation === "committed" ? isolation : "uncommitted",
    ...formatsOf(address),
  };
}

/** What a list of records shows, however they were read. */
export interface Reading {
  records: Row[];
  scanned: number;
  filterErrors: number;
  firstFilterError: string;
  warnings: string[];
  /** The text that the filter looks for, unless that is an expression. */
  search: string;
  approximateOrder: boolean;
  /** What the server masks in the topic. */
  masked: string[];
}

const pageRecords = 50;
/** A list shows only the start of a value. The panel of a record fetches more. */
const previewBytes = 512;
/** A filter scans for this many requests, of about two seconds each, before it asks whether to go on. */
const requestsPerSearch = 30;
/** A list shows the last this many of the records that it has loaded. */
const recordsMax = 10_000;
const tailRecordsMax = 200;

function merge(records: Row[], results: Api["RecordPage" | "TailEvent"][]): Reading {
  return {
    records,
    scanned: results.reduce((total, r) => total + r.scanned_records, 0),
    filterErrors: results.reduce((total, r) => total + r.filter_errors, 0),
    firstFilterError: results.find((r) => r.first_filter_error)?.first_filter_error ?? "",
    warnings: [...new Set(results.flatMap((r) => r.warnings))],
    search: results[0]?.search ?? "",
    approximateOrder: results.some((r) => r.approximate_order),
    masked: results[0]?.masked ?? [],
  };
}

/** Reads page by page. With a filter, a page may be short, so it goes on until it has a screenful. */
export function usePages(topic: string, selection: Selection) {
  const { partition } = selection;
  const queries = useQueryClient();
  const queryKey = ["records", topic, selection];
  const query = useInfiniteQuery({
    queryKey,
    initialPageParam: undefined as string | undefined,
    queryFn: ({ pageParam: cursor, signal }) => {
      const wanted = {
        ...selection,
        cursor,
        partition: partition ? Number(partition) : undefined,
        limit: pageRecords,
        value_bytes_max: previewBytes,
      };
      return body(api.GET("/topics/{topic}/records", { params: { path: { topic }, query: wanted }, signal }));
    },
    getNextPageParam: (page) => page.cursor || undefined,
    gcTime: 0,
    refetchOnWindowFocus: false,
    refetchOnReconnect: false,
  });
  const pages = query.data?.pages ?? [];
  const records = pages.flatMap((page) => page.records);
  const [goal, setGoal] = useState({ records: pageRecords, pages: requestsPerSearch });
  const { fetchNextPage, hasNextPage, isFetching, isError } = query;
  const searching = hasNextPage && !isError && records.length < goal.records && pages.length < goal.pages;
  useEffect(() => {
    if (searching && !isFetching) void fetchNextPage();
  }, [searching, isFetching, fetchNextPage, pages.length]);
  return {
    reading: merge(records.slice(-recordsMax), pages),
    error: query.error,
    busy: searching || isFetching,
    complete: query.isSuccess && !hasNextPage,
    more: () => {
      setGoal({ records: records.length + pageRecords, pages: pages.length + requestsPerSearch });
      void fetchNextPage();
    },
    stop: () => {
      setGoal({ records: 0, pages: 0 });
      void queries.cancelQueries({ queryKey });
    },
  };
}

export function recordsURL(topic: string, route: string, query: Partial<Record<string, string>> = {}): string {
  return prefix + path`/topics/${topic}/` + route + stringifySearch(query);
}

/** An EventSource does not tell why it was rejected, so this asks again. */
async function whyRejected(url: string): Promise<Error> {
  try {
    await (await send(new Request(url))).body?.cancel();
    return new Error("the connection was lost");
  } catch (error) {
    return error as Error;
  }
}

function prepend(old: Reading & { skipped: number }, event: Api["TailEvent"]) {
  const next = merge([...event.records.toReversed(), ...old.records].slice(0, tailRecordsMax), [event]);
  return {
    ...next,
    scanned: old.scanned + next.scanned,
    filterErrors: old.filterErrors + next.filterErrors,
    firstFilterError: old.firstFilterError || next.firstFilterError,
    search: old.search || next.search,
    approximateOrder: old.approximateOrder || next.approximateOrder,
    skipped: old.skipped + event.skipped,
  };
}

/** Follows a topic, and keeps its newest records, newest first. */
export function useTail(topic: string, selection: Selection) {
  const [reading, setReading] = useState({ ...merge([], []), skipped: 0 });
  const [connected, setConnected] = useState(false);
  const [error, setError] = useState<Error | null>(null);
  const url = recordsURL(topic, "tail", {
    ...selection,
    from: "",
    until: "",
    limit: String(tailRecordsMax),
    value_bytes_max: String(previewBytes),
  });
  useEffect(() => {
    const source = new EventSource(url);
    source.addEventListener("open", () => setConnected(true));
    source.addEventListener("records", (event) =>
      setReading((old) => prepend(old, JSON.parse(event.data) as Api["TailEvent"])),
    );
    source.addEventListener("error", (event) => {
      setConnected(false);
      if (event instanceof MessageEvent) {
        source.close();
        setError(new Error((JSON.parse(event.data) as Api["Error"]).message));
      } else if (source.readyState === EventSource.CLOSED) {
        void whyRejected(url).then(setError);
      }
    });
    return () => source.close();
  }, [url]);
  return { reading, connected, error };
}
