import { useQuery } from "@tanstack/react-query";
import { useNavigate } from "@tanstack/react-router";
import { useState } from "react";
import { api, body, type Api } from "../../api/client";
import { useCommand } from "../../api/session";
import { count, plural, sentence } from "../../lib/format";
import { Card, Notice } from "../../ui/basics";
import { SelectField, TextField } from "../../ui/controls";
import { Change } from "../../ui/Dialog";
import { Table, type Column } from "../../ui/Table";
import { PositionField } from "../PositionField";
import type { Detail } from "./Group";

function nounOf(group: Detail): "queue" | "group" {
  return group.type === "share" ? "queue" : "group";
}

function StillActive({ group }: { group: Detail }) {
  return (
    group.members.length > 0 && (
      <Notice tone="warn">
        It has {plural(group.members.length, "member")}. Stop its consumers first, or the change is rejected.
      </Notice>
    )
  );
}

export function DeleteGroup({ group }: { group: Detail }) {
  const command = useCommand();
  const navigate = useNavigate();
  const [noun, name] = [nounOf(group), group.name];
  const run = async () => {
    if (noun === "queue") await api.DELETE("/queues/{queue}", { params: { path: { queue: name } } });
    else await api.DELETE("/groups/{group}", { params: { path: { group: name } } });
    await navigate({ to: `/${noun}s` });
    return `Deleted ${noun} ${name}`;
  };
  return (
    <Change title={`Delete ${noun} ${name}?`} verb="Delete" danger run={run} command={command(`${noun} rm`, [name])}>
      <p>Its offsets are deleted, so a consumer that joins later may skip or repeat records.</p>
      <StillActive group={group} />
    </Change>
  );
}

function effect({ from, to }: Api["OffsetChange"]): string {
  if (from === null || to === null) return "–";
  return from === to ? "No change" : to < from ? `Repeats ${count(from - to)}` : `Skips ${count(to - from)}`;
}

const previewColumns: Column<Api["OffsetChange"]>[] = [
  { title: "Partition", cell: (c) => `${c.topic}:${c.partition}` },
  { title: "Now", width: 110, end: true, cell: (c) => count(c.from) },
  { title: "After", width: 110, end: true, cell: (c) => count(c.to) },
  { title: "Effect", width: 160, end: true, cell: effect },
];

const previewRowsMax = 200;

export function ResetOffsets({ group }: { group: Detail }) {
  const command = useCommand();
  const [position, setPosition] = useState("start");
  const [topic, setTopic] = useState("");
  const [partition, setPartition] = useState("");
  const selector = topic ? [{ topic, partition: partition ? Number(partition) : undefined }] : undefined;
  const reset = async (dry_run: boolean) => {
    const request = { to: position, partitions: selector, dry_run };
    return (await body(api.POST("/groups/{group}/reset", { params: { path: { group: group.name } }, body: request })))
      .changes;
  };
  const preview = useQuery({
    queryKey: ["reset", group.name, position, selector],
    queryFn: () => reset(true),
    enabled: position !== "",
    gcTime: 0,
  });
  const args = topic ? [group.name, partition ? `${topic}:${partition}` : topic] : [group.name];
  const run = async () => `Reset the offsets of ${plural((await reset(false)).length, "partition")}`;
  return (
    <Change
      title={`Reset the offsets of ${group.name}`}
      verb="Reset"
      danger
      wide
      disabled={!preview.isSuccess}
      run={run}
      command={command(`${nounOf(group)} reset`, args, [
        ["--to", position],
        ["--yes", true],
      ])}
    >
      <PositionField label="Go to" initial={position} onChange={setPosition} />
      <div className="fields">
        <SelectField
          label="Topic"
          options={[["", "All its topics"], ...new Set(group.partitions.map((p) => p.topic))]}
          value={topic}
          onChange={setTopic}
        />
        {topic && (
          <TextField
            label="Partition"
            type="number"
            min={0}
            placeholder="All"
            value={partition}
            onChange={setPartition}
          />
        )}
      </div>
      {preview.error ? <Notice tone="bad">{sentence(preview.error.message)}</Notice> : <StillActive group={group} />}
      {preview.isSuccess && (
        <Card>
          <Table
            label="Preview"
            columns={previewColumns}
            rows={preview.data.slice(0, previewRowsMax)}
            rowKey={(c) => `${c.topic}:${c.partition}`}
          />
        </Card>
      )}
      {preview.isSuccess && preview.data.length > previewRowsMax && (
        <p className="muted">and {plural(preview.data.length - previewRowsMax, "more partition")}</p>
      )}
    </Change>
  );
}
