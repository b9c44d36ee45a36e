import { useQuery } from "@tanstack/react-query";
import { Link } from "@tanstack/react-router";
import { Layers } from "lucide-react";
import { useState, type ReactNode } from "react";
import { statusOf, type Api } from "../../api/client";
import { clusterQuery, groupsQuery, healthQuery, historyQuery, queuesQuery, topicsQuery } from "../../api/queries";
import { useCommand } from "../../api/session";
import { count, duration, plural, sentence, sum } from "../../lib/format";
import { Badge, Card, Empty, Notice, Stats, ToneIcon, Warnings, type Stat, type Tone } from "../../ui/basics";
import { Command } from "../../ui/Code";
import { Button } from "../../ui/controls";
import { NameLink } from "../../ui/links";
import { Loaded } from "../../ui/Loaded";
import { Page } from "../../ui/Page";
import { diagnose, isBehind } from "../groups/lag";
import { History } from "../History";
import { isInternal } from "../topics/Topics";

export function Overview() {
  const cluster = useQuery(clusterQuery);
  const health = useQuery(healthQuery);
  const history = useQuery(historyQuery);
  const restricted = health.error !== null && statusOf(health.error) === 403;
  const product = cluster.data?.product === "kafka" ? "Apache Kafka" : "Moldau";
  const problems = health.data?.findings.filter((f) => f.severity === "problem").length ?? 0;
  const verdict = health.error
    ? null
    : health.data && (
        <Badge dot tone={problems > 0 ? "bad" : "good"}>
          {problems > 0 ? plural(problems, "problem") : "Healthy"}
        </Badge>
      );
  return (
    <Page title="Overview" badges={verdict} subtitle={cluster.data && `${product} cluster ${cluster.data.id}`}>
      {restricted ? (
        <OwnSummary />
      ) : (
        <Loaded query={health}>{(data) => <Summary health={data} cluster={cluster.data} />}</Loaded>
      )}
      <Warnings warnings={history.data?.warnings} />
      <History query={history} show={["records", "bytes"]} />
      <History query={history} show={["latency", "lag"]} />
    </Page>
  );
}

/** Counts the groups and queues, and finds those that are behind for a user who gets no findings. */
function useReaders(): { stats: Stat[]; findings: Finding[] } {
  const groups = useQuery(groupsQuery()).data?.groups;
  const queues = useQuery(queuesQuery).data?.queues;
  return {
    stats: [
      { label: "Groups", value: count(groups?.length) },
      { label: "Queues", value: count(queues?.length) },
    ],
    findings: [
      ...(groups ?? []).filter(isBehind).map((group) => behind("groups", group, group.members)),
      ...(queues ?? []).filter(isBehind).map((queue) => behind("queues", queue, queue.members.length)),
    ],
  };
}

/** For a user who may not describe the cluster. */
function OwnSummary() {
  const { stats, findings } = useReaders();
  return (
    <Loaded query={useQuery(topicsQuery(false))}>
      {({ topics, warnings }) => (
        <>
          <Notice tone="neutral">
            This covers the topics and groups that you may describe. The cluster's health needs the right DESCRIBE on
            the cluster.
          </Notice>
          <Warnings warnings={warnings} />
          <Stats
            stats={[
              { label: "Topics", value: count(topics.length) },
              { label: "Partitions", value: count(sum(topics.map((t) => t.partitions))) },
              ...stats,
            ]}
          />
          {findings.length > 0 && <Attention findings={findings} />}
        </>
      )}
    </Loaded>
  );
}

/** A cluster with more topics surely has some of its users', and they are not listed to find out. */
const internalTopicsMax = 20;

function Summary({ health, cluster }: { health: Api["Health"]; cluster?: Api["Cluster"] }) {
  const readers = useReaders();
  const command = useCommand();
  const few = health.topics <= internalTopicsMax;
  const topics = useQuery({ ...topicsQuery(false), enabled: few }).data?.topics;
  const brokers = health.brokers + health.missing_brokers.length;
  const shares = cluster?.brokers.flatMap((b) =>
    b.disk_used_bytes && b.disk_total_bytes ? [b.disk_used_bytes / b.disk_total_bytes] : [],
  );
  const fullest = shares?.toSorted((a, b) => b - a)[0];
  const findings = health.findings.map(finding);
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
          ...readers.stats,
          { label: "Fullest disk", value: fullest === undefined ? "–" : `${Math.round(fullest * 100)} %` },
          ...(health.backup ? [backupStat(health.backup)] : []),
        ]}
      />
      {findings.length > 0 && <Attention findings={findings} />}
      {few && topics?.every(isInternal) && (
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

function backupStat({ age_seconds, overdue }: Api["BackupAge"]): Stat {
  return {
    label: "Last backup",
    value: age_seconds === null ? "None" : duration(age_seconds),
    note: age_seconds === null ? "yet" : "ago",
    tone: overdue && "bad",
  };
}

interface Finding {
  tone: Tone;
  what: ReactNode;
  advice: string;
}

function finding({ severity, subject, what, do: advice }: Api["Finding"]): Finding {
  const tone = severity === "problem" ? "bad" : "warn";
  const text = sentence(what);
  const [before, ...after] = subject ? text.split(JSON.stringify(subject.name)) : [];
  if (!subject || subject.kind === "bucket" || subject.kind === "link" || after.length === 0)
    return { tone, what: text, advice: sentence(advice) };
  const linked = (
    <>
      {before}
      <NameLink kind={`${subject.kind}s`} name={subject.name} />
      {after.join(JSON.stringify(subject.name))}
    </>
  );
  return { tone, what: linked, advice: sentence(advice) };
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
  const [all, setAll] = useState(false);
  return (
    <Card
      title="Needs attention"
      actions={
        !all &&
        findings.length > findingsMax && (
          <Button label={`Show all ${count(findings.length)}`} onClick={() => setAll(true)} />
        )
      }
    >
      <ul className="attention">
        {findings.slice(0, all ? undefined : findingsMax).map(({ tone, what, advice }, i) => (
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
