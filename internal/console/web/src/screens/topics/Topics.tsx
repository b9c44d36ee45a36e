import { useQuery } from "@tanstack/react-query";
import { Layers, Plus, SearchX } from "lucide-react";
import type { Api } from "../../api/client";
import { topicsQuery } from "../../api/queries";
import { useCommand } from "../../api/session";
import { bytes, count, matches, plural } from "../../lib/format";
import { useAddress } from "../../lib/search";
import { Badge, Card, Empty, Warnings } from "../../ui/basics";
import { Command } from "../../ui/Code";
import { Checkbox, SearchBox } from "../../ui/controls";
import { Action } from "../../ui/Dialog";
import { NameLink } from "../../ui/links";
import { Loaded } from "../../ui/Loaded";
import { Page } from "../../ui/Page";
import { numbers, Table, type Column } from "../../ui/Table";
import { CreateTopic } from "./changes";
import { DeletedTopics } from "./Deleted";

type Summary = Api["TopicSummary"];

/** Brokers mark only their own topics. A leading underscore is the convention for those of other services. */
export function isInternal({ internal, name }: Summary): boolean {
  return internal || name.startsWith("_") || name.startsWith("moldau-dev-connect-");
}

const columns: Column<Summary>[] = [
  {
    title: "Topic",
    sort: (t) => t.name,
    cell: (t) => (
      <div className="row">
        <NameLink kind="topics" name={t.name} />
        {isInternal(t) && <Badge>Internal</Badge>}
        {t.cleanup_policy?.includes("compact") && <Badge tone="violet">Compacted</Badge>}
        {t.offline_partitions > 0 && (
          <Badge dot tone="bad">
            {count(t.offline_partitions)} offline
          </Badge>
        )}
        {t.under_replicated_partitions > 0 && (
          <Badge dot tone="warn">
            {count(t.under_replicated_partitions)} under-replicated
          </Badge>
        )}
      </div>
    ),
  },
  numbers("Partitions", 110, (t) => t.partitions, count),
  numbers("Replicas", 100, (t) => t.replication_factor, count),
  numbers("Records", 150, (t) => t.records, count),
  numbers("Size", 120, (t) => t.bytes, bytes),
];

export function Topics() {
  // The names come at once; counting records takes a moment in a large cluster.
  const detailed = useQuery(topicsQuery(true));
  const names = useQuery({ ...topicsQuery(false), enabled: detailed.isPending });
  return (
    <Page title="Topics" actions={<Action kind="primary" icon={Plus} label="Create topic" dialog={<CreateTopic />} />}>
      <Loaded query={detailed.isPending && names.isSuccess ? names : detailed}>{(list) => <List {...list} />}</Loaded>
      <DeletedTopics />
    </Page>
  );
}

function List({ topics, warnings }: Api["TopicList"]) {
  const [{ q = "", internal }, change] = useAddress();
  const command = useCommand();
  const shown = topics.filter((t) => (internal || !isInternal(t)) && matches(t.name, q));
  const empty = q ? (
    <Empty icon={SearchX} tone="neutral" title="No topic matches" text="Try a shorter part of the name." />
  ) : (
    <Empty
      icon={Layers}
      title="No topics to show"
      text="A topic is a named log of records. Create one here, or write to a new name."
    >
      <Command text={command("put", ["greetings", "hello"])} />
    </Empty>
  );
  return (
    <>
      <Warnings warnings={warnings} />
      <Card>
        <header>
          <SearchBox label="Filter topics" value={q} onChange={(text) => change({ q: text })} />
          <Checkbox
            label="Show internal"
            checked={Boolean(internal)}
            onChange={(on) => change({ internal: on ? "1" : "" })}
          />
          <span className="grow end muted">{plural(shown.length, "topic")}</span>
        </header>
        <Table label="Topics" columns={columns} rows={shown} rowKey={(t) => t.name} empty={empty} />
      </Card>
    </>
  );
}
