import type { Api } from "../../api/client";
import { bytes, count, duration, plural, sentence, sum } from "../../lib/format";
import { Badge, Card, Notice, type Tone } from "../../ui/basics";
import { numbers, Table, type Column } from "../../ui/Table";

type Detail = Api["TopicDetail"];
type Row = Api["Tiering"] & { partition: number };

function tiered({ partitions }: Detail): Row[] {
  return partitions.flatMap(({ partition, tiering }) => (tiering ? [{ ...tiering, partition }] : []));
}

/** The bytes in the bucket, or null if no leader reports any tiering. */
export function remoteBytes(topic: Detail): number | null {
  const rows = tiered(topic);
  return rows.length === 0 ? null : (sum(rows.map((r) => r.remote_bytes)) ?? null);
}

/** Says what a tiered topic has in the bucket, as the object of a sentence. */
export function remoteUsage(topic: Detail): string {
  const rows = tiered(topic);
  if (rows.length === 0) return "its records in the bucket, whose size is unknown";
  const offsets = sum(rows.map((r) => r.remote_only_offsets)) ?? 0;
  const unreported = topic.partitions.length - rows.length;
  const rest = unreported > 0 ? `, and an unknown amount of ${plural(unreported, "more partition")}` : "";
  return `${bytes(remoteBytes(topic))} in the bucket, with the only copy of ${plural(offsets, "record")}${rest}`;
}

const tones: Record<Row["state"], Tone> = {
  starting: "neutral",
  backfilling: "violet",
  active: "accent",
  paused: "warn",
  stopping: "warn",
};

function State({ row }: { row: Row }) {
  const progress = row.backfill_percent === null ? "" : ` ${Math.floor(row.backfill_percent)}%`;
  return (
    <div className="row">
      <Badge tone={tones[row.state]}>{row.state + progress}</Badge>
      {row.held && <Badge tone="warn">held</Badge>}
      {row.problem && <Badge tone="bad">failing</Badge>}
    </div>
  );
}

const columns: Column<Row>[] = [
  { title: "Partition", width: 110, sort: (r) => r.partition, cell: (r) => r.partition },
  { title: "State", sort: (r) => r.state, cell: (r) => <State row={r} /> },
  numbers("Local start", 130, (r) => r.local_start_offset, count),
  numbers("Uploaded end", 140, (r) => r.uploaded_end_offset, count),
  numbers("On disk", 100, (r) => r.local_bytes, bytes),
  numbers("In bucket", 110, (r) => r.remote_bytes, bytes),
  numbers("Waiting", 100, (r) => r.waiting_bytes, bytes),
  numbers("Age", 90, (r) => (r.waiting_bytes > 0 ? r.waiting_age_seconds : null), duration),
];

export function Tiering({ topic }: { topic: Detail }) {
  const rows = tiered(topic);
  if (rows.length === 0) return null;
  return (
    <Card title="Tiered storage">
      <Table label="Tiered storage" columns={columns} rows={rows} rowKey={(r) => r.partition} />
    </Card>
  );
}

/** Shows the first problem of tiered storage, and counts the others. */
export function TieringProblem({ topic }: { topic: Detail }) {
  const [first, ...others] = tiered(topic).filter((r) => r.problem);
  if (!first?.problem) return null;
  const more = others.length > 0 ? ` and ${count(others.length)} more` : "";
  return (
    <Notice tone="bad" title={`Tiered storage fails for partition ${first.partition}${more}`}>
      {`${sentence(first.problem.what)}.\n${sentence(first.problem.do)}.`}
    </Notice>
  );
}
