import { useQuery } from "@tanstack/react-query";
import { Link } from "@tanstack/react-router";
import { Layers } from "lucide-react";
import type { ReactNode } from "react";
import type { Api } from "../../api/client";
import { clusterQuery, groupsQuery, healthQuery, historyQuery, queuesQuery } from "../../api/queries";
import { useCommand } from "../../api/session";
import { count, duration, plural, sentence } from "../../lib/format";
import { Badge, Card, Empty, Stats, ToneIcon, Warnings, type Tone } from "../../ui/basics";
import { Command } from "../../ui/Code";
import { NameLink } from "../../ui/links";
import { Loaded } from "../../ui/Loaded";
import { Page } from "../../ui/Page";
import { diagnose, isBehind } from "../groups/lag";
import { History } from "../History";

export function Overview() {
  const cluster = useQuery(clusterQuery);
  const health = useQuery(healthQuery);
  const history = useQuery(historyQuery);
  const product = cluster.data?.product === "kafka" ? "Apache Kafka" : "Moldau";
  const verdict = health.error
    ? null
    : health.data && (
        <Badge dot tone={health.data.healthy ? "good" : "bad"}>
          {health.data.healthy ? "Healthy" : plural(health.data.problems.length, "problem")}
        </Badge>
      );
  return (
    <Page title="Overview" badges={verdict} subtitle={cluster.data && `${product} cluster ${cluster.data.id}`}>
      <Loaded query={health}>{(data) => <Summary health={data} cluster={cluster.data} />}</Loaded>
      <Warnings warnings={history.data?.warnings} />
      <History query={history} show={["records", "bytes"]} />
      <History query={history} show={["latency", "lag"]} />
    </Page>
  );
}

function Summary({ health, cluster }: { health: Api["Health"]; cluster?: Api["Cluster"] }) {
  const groups = useQuery(groupsQuery()).data?.groups;
  const queues = useQuery(queuesQuery).data?.queues;
  const command = useCommand();
  const brokers = health.brokers + health.missing_brokers.length;
  const shares = cluster?.brokers.flatMap((b) =>
    b.disk_used_bytes && b.disk_total_bytes ? [b.disk_used_bytes / b.disk_total_bytes] : [],
  );
  const fullest = shares?.toSorted((a, b) => b - a)[0];
  const findings = [
    ...health.problems.map((problem) => finding("bad", problem)),
    ...(groups ?? []).filter(isBehind).map((group) => behind("groups", group, group.members)),
    ...(queues ?? []).filter(isBehind).map((queue) => behind("queues", queue, queue.members.length)),
    ...health.warnings.map((problem) => finding("warn", problem)),
  ];
  return (
    <>
      <Stats
        stats={[
          {
            label: "Brokers up",
            value: health.brokers,
            note: `of ${brokers}`,
            tone: health.brokers < brokers && "bad",
          },
          { label: "Topics", value: count(health.topics), note: "with internal" },
          { label: "Partitions", value: count(health.partitions) },
          { label: "Groups", value: count(groups?.length) },
          { label: "Queues", value: count(queues?.length) },
          { label: "Fullest disk", value: fullest === undefined ? "–" : `${Math.round(fullest * 100)} %` },
        ]}
      />
      {findings.length > 0 && <Attention findings={findings} />}
      {health.topics === 0 && (
        <Card>
          <Empty
            icon={Layers}
            title="This cluster has no topics yet"
            text="Write a first record, or start moldau dev --demo to look around in a running shop."
          >
            <Command text={command("put", ["greetings", "hello"])} />
            <Link to="/topics">Create a topic</Link>
          </Empty>
        </Card>
      )}
    </>
  );
}

interface Finding {
  tone: Tone;
  what: ReactNode;
  advice: string;
}

function finding(tone: Tone, problem: Api["Problem"]): Finding {
  return { tone, what: sentence(problem.what), advice: sentence(problem.do) };
}

function behind(
  kind: "groups" | "queues",
  { name, state, lag, lag_seconds }: Api["GroupSummary"] | Api["Queue"],
  members: number,
): Finding {
  const what = (
    <>
      {kind === "groups" ? "Group" : "Queue"} <NameLink kind={kind} name={name} /> is {plural(lag ?? 0, "record")} and{" "}
      {duration(lag_seconds)} behind
    </>
  );
  return {
    tone: "warn",
    what,
    advice: diagnose({ state, members }) ?? "Open it to see which partitions and members are behind.",
  };
}

const findingsMax = 8;

function Attention({ findings }: { findings: Finding[] }) {
  return (
    <Card
      title="Needs attention"
      actions={
        findings.length > findingsMax && (
          <span className="muted">
            The first {findingsMax} of {count(findings.length)}
          </span>
        )
      }
    >
      <ul className="attention">
        {findings.slice(0, findingsMax).map(({ tone, what, advice }, i) => (
          <li key={i}>
            <ToneIcon tone={tone} />
            <div className="grow">
              <p>{what}</p>
              <p className="muted">{advice}</p>
            </div>
          </li>
        ))}
      </ul>
    </Card>
  );
}
