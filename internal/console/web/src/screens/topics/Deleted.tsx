import { useQuery } from "@tanstack/react-query";
import { Undo2 } from "lucide-react";
import { useState } from "react";
import { api, body, type Api } from "../../api/client";
import { deletedTopicsQuery } from "../../api/queries";
import { useCommand } from "../../api/session";
import { count, plural, sentence, timestamp } from "../../lib/format";
import { Badge, Card, Notice } from "../../ui/basics";
import { Checkbox } from "../../ui/controls";
import { Action, Change } from "../../ui/Dialog";
import { numbers, Table, type Column } from "../../ui/Table";

type Deleted = Api["DeletedTopic"];

const columns: Column<Deleted>[] = [
  {
    title: "Topic",
    sort: (t) => t.name,
    cell: (t) => (
      <div className="row">
        {t.name}
        {t.lost_partitions.length > 0 && (
          <Badge dot tone="bad">
            {plural(t.lost_partitions.length, "partition")} lost
          </Badge>
        )}
      </div>
    ),
  },
  numbers("Partitions", 110, (t) => t.partitions, count),
  numbers("Deleted", 210, (t) => t.deleted_ms, timestamp),
  numbers("Kept until", 210, (t) => t.until_ms, timestamp),
  {
    title: "Actions",
    width: 140,
    cell: (t) => <Action icon={Undo2} label="Undelete" dialog={<Undelete topic={t} />} />,
  },
];

/** The deleted topics that can be brought back, if there are any. */
export function DeletedTopics() {
  const topics = useQuery(deletedTopicsQuery).data?.topics ?? [];
  if (topics.length === 0) return null;
  return (
    <Card>
      <header>
        <h2>Deleted topics</h2>
      </header>
      <Table label="Deleted topics" columns={columns} rows={topics} rowKey={(t) => t.id} empty={null} />
    </Card>
  );
}

function Undelete({ topic: { name, id, lost_partitions, warning } }: { topic: Deleted }) {
  const command = useCommand();
  const [forever, setForever] = useState(false);
  const partial = lost_partitions.length > 0;
  const run = async () => {
    const configs: Record<string, string> = forever ? { "retention.ms": "-1" } : {};
    const { offline_partitions } = await body(
      api.POST("/topics/{topic}/undelete", { params: { path: { topic: name } }, body: { id, partial, configs } }),
    );
    const offline =
      offline_partitions.length > 0 ? `, with ${plural(offline_partitions.length, "offline partition")}` : "";
    return `Topic ${name} is back${offline}`;
  };
  return (
    <Change
      title={`Undelete topic ${name}?`}
      verb="Undelete"
      run={run}
      command={command(
        "topic undelete",
        [name],
        [
          ["--id", id],
          ["--partial", partial],
          ["-c", forever ? "retention.ms=-1" : ""],
        ],
      )}
    >
      <p>It comes back with its records, its configs and the positions of its groups and queues.</p>
      {partial && (
        <Notice tone="bad">
          No complete copy is left of {plural(lost_partitions.length, "partition")}, which will be offline.
        </Notice>
      )}
      {warning && !forever && <Notice tone="warn">{sentence(warning)}</Notice>}
      {warning && <Checkbox label="Keep its records forever" checked={forever} onChange={setForever} />}
    </Change>
  );
}
