import { useQuery } from "@tanstack/react-query";
import { useNavigate } from "@tanstack/react-router";
import { useState } from "react";
import { api, body, type Api } from "../../api/client";
import { useCommand } from "../../api/session";
import { plural, sentence } from "../../lib/format";
import type { Flag } from "../../lib/shell";
import { Notice } from "../../ui/basics";
import { Pairs, SelectField, TextField, type Pair } from "../../ui/controls";
import { Change } from "../../ui/Dialog";
import { to } from "../../ui/links";
import { PositionField } from "../PositionField";
import { remoteBytes, remoteUsage } from "./Tiering";

const keeping: [config: string, label: string][] = [
  ["", "For the cluster's default time"],
  ["retention.ms=86400000", "For a day"],
  ["retention.ms=2592000000", "For 30 days"],
  ["retention.ms=-1", "Forever"],
  ["cleanup.policy=compact", "The latest of each key (compacted)"],
];

export function CreateTopic() {
  const command = useCommand();
  const navigate = useNavigate();
  const [name, setName] = useState("");
  const [partitions, setPartitions] = useState("");
  const [replicas, setReplicas] = useState("");
  const [keep, setKeep] = useState("");
  const [others, setOthers] = useState<Pair[]>([]);
  const configs = keep ? [keep.split("=") as Pair, ...others] : others;
  const flags: Flag[] = [["-p", partitions], ["-r", replicas], ...configs.map((pair): Flag => ["-c", pair.join("=")])];
  const run = async () => {
    const size = { partitions: Number(partitions) || undefined, replication_factor: Number(replicas) || undefined };
    await api.POST("/topics", { body: { name, ...size, configs: Object.fromEntries(configs) } });
    await navigate(to("topics", name));
    return `Created topic ${name}`;
  };
  return (
    <Change title="Create a topic" verb="Create" run={run} command={command("topic create", [name || "NAME"], flags)}>
      <TextField
        label="Name"
        required
        maxLength={249}
        pattern="[\w.\-]+"
        hint="Letters, digits, dots, underscores and hyphens"
        value={name}
        onChange={setName}
      />
      <div className="fields">
        <TextField
          label="Partitions"
          type="number"
          min={1}
          placeholder="Default"
          value={partitions}
          onChange={setPartitions}
        />
        <TextField
          label="Replicas"
          type="number"
          min={1}
          placeholder="Default"
          value={replicas}
          onChange={setReplicas}
        />
      </div>
      <SelectField label="Keep records" options={keeping} value={keep} onChange={setKeep} />
      <Pairs noun="config" pairs={others} onChange={setOthers} />
    </Change>
  );
}

export function DeleteTopic({ topic }: { topic: Api["TopicDetail"] }) {
  const { name } = topic;
  const command = useCommand();
  const navigate = useNavigate();
  const run = async () => {
    await api.DELETE("/topics/{topic}", { params: { path: { topic: name } } });
    await navigate({ to: "/topics" });
    return `Deleted topic ${name}`;
  };
  return (
    <Change
      title={`Delete topic ${name}?`}
      verb="Delete"
      danger
      confirm={name}
      run={run}
      command={command("topic rm", [name])}
    >
      <p>All its records are deleted. This cannot be undone, unless the cluster has delete.topic.retention.ms set.</p>
      {remoteBytes(topic) !== null && <Notice tone="warn">This includes {remoteUsage(topic)}.</Notice>}
    </Change>
  );
}

export function AddPartitions({ topic: { name, partitions } }: { topic: Api["TopicDetail"] }) {
  const command = useCommand();
  const [total, setTotal] = useState(String(partitions.length + 1));
  const run = async () => {
    await api.POST("/topics/{topic}/partitions", { params: { path: { topic: name } }, body: { count: Number(total) } });
    return `${name} has ${total} partitions`;
  };
  return (
    <Change title="Add partitions" verb="Add" run={run} command={command("topic alter", [name], [["-p", total]])}>
      <TextField
        label="Partitions in total"
        type="number"
        required
        min={partitions.length + 1}
        value={total}
        onChange={setTotal}
      />
      <p>New records of a key may go to another partition than its old ones. Partitions cannot be removed again.</p>
    </Change>
  );
}

export function TrimTopic({ name }: { name: string }) {
  const command = useCommand();
  const [before, setBefore] = useState("@-1d");
  const trim = async (dry_run: boolean) => {
    const { partitions } = await body(
      api.POST("/topics/{topic}/trim", { params: { path: { topic: name } }, body: { before, dry_run } }),
    );
    return plural(
      partitions.reduce((total, p) => total + Math.max(0, p.to - p.from), 0),
      "record",
    );
  };
  const preview = useQuery({
    queryKey: ["trim", name, before],
    queryFn: () => trim(true),
    enabled: before !== "",
    gcTime: 0,
  });
  return (
    <Change
      title="Delete old records"
      verb="Delete"
      danger
      confirm={name}
      disabled={!preview.isSuccess}
      run={async () => `Deleted ${await trim(false)}`}
      command={command(
        "topic trim",
        [name],
        [
          ["--before", before],
          ["--yes", true],
        ],
      )}
    >
      <PositionField label="Delete everything before" initial={before} onChange={setBefore} />
      {preview.error && <Notice tone="bad">{sentence(preview.error.message)}</Notice>}
      {preview.isSuccess && <Notice tone="warn">This deletes {preview.data}, and cannot be undone.</Notice>}
    </Change>
  );
}
