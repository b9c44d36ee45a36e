import { useQuery } from "@tanstack/react-query";
import { Link } from "@tanstack/react-router";
import { Pause, Play, X } from "lucide-react";
import type { Api } from "../../api/client";
import { linkedTopicQuery } from "../../api/queries";
import { count, matches, sentence } from "../../lib/format";
import { useAddress } from "../../lib/search";
import { Card, Facts, Notice } from "../../ui/basics";
import { Button, SearchBox } from "../../ui/controls";
import { Action } from "../../ui/Dialog";
import { NameLink, to } from "../../ui/links";
import { Loaded } from "../../ui/Loaded";
import { buttons, numbers, Table, texts, type Column } from "../../ui/Table";
import { Causes } from "./Causes";
import { PauseLink, ResumeLink } from "./changes";
import { lagColumns, topicContact, TopicState, type LinkedTopic } from "./state";

type Rights = string[] | null | undefined;

export function LinkedTopics({ link, rights }: { link: Api["LinkDetail"]; rights: Rights }) {
  const [{ q = "", topic }, setAddress] = useAddress();
  const { name, state } = link.summary;
  const columns: Column<LinkedTopic>[] = [
    {
      title: "Topic",
      sort: (t) => t.name,
      cell: (t) => (
        <Link {...to("links", name, { topic: t.name, q })} className="clip" title={t.name}>
          {t.name}
        </Link>
      ),
    },
    { title: "State", width: 130, sort: (t) => t.state, cell: (t) => <TopicState state={t.state} /> },
    texts("Problem", (t) => t.problem || t.notes.join("; ")),
    numbers("Partitions", 110, (t) => t.partitions, count),
    ...lagColumns<LinkedTopic>((t) => topicContact(t.state)),
    buttons(1, (t) => state === "active" && <Toggle link={name} topic={t} rights={rights} />),
  ];
  // What needs attention comes first, so that it is seen among thousands.
  const rows = link.topics
    .filter((t) => matches(t.name, q))
    .toSorted((a, b) => Number(b.problem !== "") - Number(a.problem !== ""));
  const search = <SearchBox label="Find a topic" value={q} onChange={(text) => setAddress({ q: text })} />;
  const empty = <p className="card-body muted">{q ? "No topic matches." : "The link has no topics."}</p>;
  return (
    <>
      {topic && <Partitions link={name} topic={topic} onClose={() => setAddress({ topic: undefined })} />}
      <Card title="Topics" actions={search}>
        <Table
          label="Linked topics"
          columns={columns}
          rows={rows}
          rowKey={(t) => t.name}
          isSelected={(t) => t.name === topic}
          empty={empty}
        />
      </Card>
      <Skipped topics={link.skipped} />
    </>
  );
}

function Toggle({ link, topic: { name, state }, rights }: { link: string; topic: LinkedTopic; rights: Rights }) {
  if (state === "paused" || state === "stopped") {
    const dialog = <ResumeLink link={link} topic={name} />;
    return <Action kind="quiet" icon={Play} label={`Resume ${name}`} needs={["ALTER", rights]} dialog={dialog} />;
  }
  if (state !== "copying" && state !== "failing") return null;
  const dialog = <PauseLink link={link} topic={name} />;
  return <Action kind="quiet" icon={Pause} label={`Pause ${name}`} needs={["ALTER", rights]} dialog={dialog} />;
}

function partitionColumns({ state }: LinkedTopic): Column<Api["LinkedPartition"]>[] {
  return [
    { title: "Partition", width: 110, sort: (p) => p.partition, cell: (p) => p.partition },
    texts("Problem", (p) => p.problem),
    numbers("End here", 140, (p) => p.end_offset, count),
    numbers("End on the source", 170, (p) => p.source_end_offset, count),
    ...lagColumns<Api["LinkedPartition"]>((p) =>
      p.problem ? "lost" : topicContact(state === "failing" ? "copying" : state),
    ),
  ];
}

function Partitions({ link, topic: name, onClose }: { link: string; topic: string; onClose: () => void }) {
  const query = useQuery(linkedTopicQuery(link, name));
  return (
    <Card title={name} actions={<Button kind="quiet" icon={X} label="Close the partitions" onClick={onClose} />}>
      <Loaded query={query} bare>
        {({ topic, partitions }) => (
          <>
            <div className="card-body stack">
              {topic.problem && <Notice tone="bad">{sentence(topic.problem)}</Notice>}
              {topic.notes.length > 0 && <Notice tone="warn">{topic.notes.join("\n")}</Notice>}
              <Facts
                facts={[
                  ["Here", <NameLink key="here" kind="topics" name={name} />],
                  ["On the source", topic.source_name],
                ]}
              />
            </div>
            {partitions.length > 0 && (
              <Table
                label="Partitions"
                columns={partitionColumns(topic)}
                rows={partitions}
                rowKey={(p) => p.partition}
              />
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}

function Skipped({ topics }: { topics: Api["SkippedTopic"][] }) {
  const rows = topics.map((t) => ({ name: t.source_name, cause: t.cause, expected: t.loop }));
  return (
    rows.length > 0 && (
      <Card title="Skipped topics">
        <div className="card-body">
          <Causes rows={rows} />
        </div>
      </Card>
    )
  );
}
