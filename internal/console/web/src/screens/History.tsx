import type { UseQueryResult } from "@tanstack/react-query";
import type { Api } from "../api/client";
import { bytes, compact, duration, milliseconds, sentence, type Maybe } from "../lib/format";
import type { Tone } from "../ui/basics";
import { Chart } from "../ui/Chart";

interface Graph {
  title: string;
  format: (n: Maybe) => string;
  lines: [series: keyof Api["HistorySeries"], label: string, tone: Tone][];
}

const graphs = {
  records: { title: "Records per second", format: compact, lines: [["records_in", "written", "accent"]] },
  bytes: {
    title: "Bytes per second",
    format: bytes,
    lines: [
      ["bytes_in", "written", "accent"],
      ["bytes_out", "read", "violet"],
    ],
  },
  latency: {
    title: "Produce latency",
    format: milliseconds,
    lines: [
      ["produce_p50_ms", "median", "accent"],
      ["produce_p99_ms", "99th percentile", "violet"],
    ],
  },
  lag: { title: "Lag", format: compact, lines: [["lag", "records", "warn"]] },
  age: { title: "Time behind", format: duration, lines: [["lag_seconds", "oldest unread record", "violet"]] },
} satisfies Record<string, Graph>;

/** Graphs of the last hour, side by side. */
export function History({
  query: { data, error },
  show,
}: {
  query: UseQueryResult<Api["History"]>;
  show: (keyof typeof graphs)[];
}) {
  const missing = error ? sentence(error.message) : data ? "These brokers do not report this." : "Loading…";
  return (
    <div className="columns">
      {show.map((name) => {
        const graph: Graph = graphs[name];
        const lines = graph.lines.flatMap(([series, label, tone]) => {
          const values = error ? undefined : data?.series[series];
          return values ? [{ label, tone, values }] : [];
        });
        return (
          <Chart
            key={name}
            title={graph.title}
            format={graph.format}
            timesMs={data?.times_ms ?? []}
            lines={lines}
            missing={missing}
          />
        );
      })}
    </div>
  );
}
