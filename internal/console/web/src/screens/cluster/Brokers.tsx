import { useQuery } from "@tanstack/react-query";
import { Link } from "@tanstack/react-router";
import { MoveRight } from "lucide-react";
import { api, type Api } from "../../api/client";
import { brokerConfigsQuery, clusterQuery, movesQuery } from "../../api/queries";
import { useCommand } from "../../api/session";
import { bytes, count, duration, sentence } from "../../lib/format";
import { Badge, Card, Empty, Meter, State, Stats, Warnings } from "../../ui/basics";
import { Command } from "../../ui/Code";
import { links, to } from "../../ui/links";
import { Loaded } from "../../ui/Loaded";
import { Page } from "../../ui/Page";
import { numbers, Table, texts, type Column } from "../../ui/Table";
import { Configs } from "../Configs";

function Disk({ broker: { disk_used_bytes: used, disk_total_bytes: total } }: { broker: Api["ClusterBroker"] }) {
  if (used === null || !total) return bytes(used);
  return (
    <div className="row">
      {bytes(used)} of {bytes(total)}
      <Meter share={used / total} tone={used / total > 0.85 ? "warn" : "accent"} />
    </div>
  );
}

const brokerColumns: Column<Api["ClusterBroker"]>[] = [
  {
    title: "Broker",
    width: 200,
    sort: (b) => b.id,
    cell: (b) => (
      <div className="row">
        <Link {...to("brokers", String(b.id))}>Broker {b.id}</Link>
        {b.controller && <Badge tone="accent">Controller</Badge>}
      </div>
    ),
  },
  {
    title: "State",
    width: 250,
    sort: (b) => b.state,
    cell: (b) => (
      <div className="row">
        <State state={b.state} />
        {b.draining && <Badge tone="warn">{b.replicas > 0 ? "Draining" : "Drained"}</Badge>}
        {b.maintenance && <Badge tone="warn">{b.leads > 0 ? "Maintenance, still leads" : "Maintenance"}</Badge>}
      </div>
    ),
  },
  texts("Address", (b) => b.address),
  texts("Rack", (b) => b.rack, 100),
  numbers("Leads", 80, (b) => b.leads, count),
  {
    title: "Replicas in sync",
    width: 140,
    end: true,
    sort: (b) => b.replicas,
    cell: (b) => (
      <span className={b.in_sync < b.replicas ? "toned warn" : undefined}>
        {count(b.in_sync)} of {count(b.replicas)}
      </span>
    ),
  },
  { title: "Disk", width: 230, end: true, sort: (b) => b.disk_used_bytes, cell: (b) => <Disk broker={b} /> },
  {
    title: "Full in",
    width: 90,
    end: true,
    sort: (b) => b.disk_full_in_seconds,
    cell: (b) => duration(b.disk_full_in_seconds),
  },
];

export function Brokers() {
  return (
    <Page title="Brokers">
      <Loaded query={useQuery(clusterQuery)}>
        {({ brokers, quorum, warnings }) => (
          <>
            <Warnings warnings={warnings} />
            <Card>
              <Table label="Brokers" columns={brokerColumns} rows={brokers} rowKey={(b) => b.id} />
            </Card>
            {quorum && <Quorum quorum={quorum} />}
          </>
        )}
      </Loaded>
      <Moves />
    </Page>
  );
}

/** A node that the leader has not heard from for longer is shown as silent. */
const silentAfterMs = 5000;

function Quorum({ quorum }: { quorum: Api["Quorum"] }) {
  const nodes = [...quorum.voters, ...quorum.observers];
  const now = Math.max(...nodes.map((node) => node.heard_ms)); // by the leader's clock
  const contact = ({ id, heard_ms }: Api["QuorumNode"]) => {
    if (id === quorum.leader || (heard_ms >= 0 && now - heard_ms < silentAfterMs))
      return (
        <Badge dot tone="good">
          In contact
        </Badge>
      );
    return (
      <Badge dot tone="bad">
        {heard_ms < 0 ? "Silent" : `Silent for ${duration((now - heard_ms) / 1000)}`}
      </Badge>
    );
  };
  const columns: Column<Api["QuorumNode"]>[] = [
    { title: "Node", width: 200, cell: (n) => `Node ${n.id}` },
    { title: "State", width: 170, cell: contact },
    {
      title: "Role",
      width: 110,
      cell: (n) => (n.id === quorum.leader ? "Leader" : quorum.voters.includes(n) ? "Voter" : "Observer"),
    },
    texts("Address", (n) => n.address),
    numbers(
      "Entries behind",
      140,
      (n) => (n.log_end_offset < 0 ? null : Math.max(0, quorum.high_watermark - n.log_end_offset)),
      count,
    ),
  ];
  return (
    <Card
      title="Controller quorum"
      actions={
        <span className="muted">
          Epoch {count(quorum.epoch)} · offset {count(quorum.high_watermark)}
        </span>
      }
    >
      <Table label="Quorum" columns={columns} rows={nodes} rowKey={(n) => `${n.id} ${n.directory_id}`} />
    </Card>
  );
}

function Progress({ move: { started, blocked, bytes: total, bytes_left } }: { move: Api["Move"] }) {
  if (blocked)
    return (
      <span className="toned warn" title={blocked}>
        {sentence(blocked)}
      </span>
    );
  if (!started) return <span className="muted">Waiting for its turn</span>;
  if (total <= 0) return "Copying";
  return (
    <div className="row">
      <Meter share={1 - bytes_left / total} />
      {bytes(total - bytes_left)} of {bytes(total)}
    </div>
  );
}

const moveColumns: Column<Api["Move"]>[] = [
  links("Topic", "topics", (m) => m.topic),
  numbers("Partition", 90, (m) => m.partition, String),
  { title: "Brokers", cell: (m) => `${m.from.join(", ")} → ${m.to.join(", ")}` },
  { title: "Started by", width: 110, cell: (m) => (m.planned ? "The balancer" : "A user") },
  { title: "Progress", cell: (m) => <Progress move={m} /> },
];

function Moves() {
  const command = useCommand();
  const empty = (
    <Empty
      icon={MoveRight}
      tone="neutral"
      title="No partition is moving"
      text="Replicas move when you add or drain a broker, or balance the cluster."
    >
      <Command text={command("cluster balance", [], [["--dry-run", true]])} />
    </Empty>
  );
  return (
    <Card title="Moves in progress">
      <Loaded bare query={useQuery(movesQuery)}>
        {({ moves, warnings }) => (
          <>
            {warnings.length > 0 && (
              <div className="card-body">
                <Warnings warnings={warnings} />
              </div>
            )}
            <Table
              label="Moves"
              columns={moveColumns}
              rows={moves}
              rowKey={(m) => `${m.topic}:${m.partition}`}
              empty={empty}
            />
          </>
        )}
      </Loaded>
    </Card>
  );
}

export function Broker({ name }: { name: string }) {
  const id = Number(name);
  const cluster = useQuery(clusterQuery).data;
  const broker = cluster?.brokers.find((b) => b.id === id);
  const alter = (body: Api["ConfigChanges"]) => api.PATCH("/brokers/{id}/configs", { params: { path: { id } }, body });
  return (
    <Page
      title={`Broker ${name}`}
      parent={["Brokers", "/brokers"]}
      subtitle={broker?.address}
      badges={broker && <State state={broker.state} />}
    >
      {broker && (
        <Stats
          stats={[
            { label: "Leads", value: count(broker.leads), note: "partitions" },
            {
              label: "Replicas in sync",
              value: count(broker.in_sync),
              note: `of ${count(broker.replicas)}`,
              tone: broker.in_sync < broker.replicas && "warn",
            },
            { label: "Disk used", value: bytes(broker.disk_used_bytes), note: `of ${bytes(broker.disk_total_bytes)}` },
            { label: "Disk full in", value: duration(broker.disk_full_in_seconds), note: "at the current growth" },
            { label: "Rack", value: broker.rack || "–" },
          ]}
        />
      )}
      <Configs
        owner={{ kind: "broker", name, rights: cluster?.rights, alter }}
        query={useQuery(brokerConfigsQuery(id))}
      />
    </Page>
  );
}
