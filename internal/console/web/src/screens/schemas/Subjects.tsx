import { useQuery } from "@tanstack/react-query";
import { Braces, Plus, SearchX } from "lucide-react";
import type { ReactNode } from "react";
import { formatNames, subjectsQuery, usesQuery, versionQuery, type Version } from "../../api/registry";
import { useCommand, useSession } from "../../api/session";
import { matches, plural } from "../../lib/format";
import { useAddress } from "../../lib/search";
import { Badge, Card, Empty } from "../../ui/basics";
import { Command } from "../../ui/Code";
import { SearchBox } from "../../ui/controls";
import { Action } from "../../ui/Dialog";
import { links, NameLink } from "../../ui/links";
import { Loaded } from "../../ui/Loaded";
import { Page } from "../../ui/Page";
import { Table, type Column } from "../../ui/Table";
import { Register } from "./changes";

export function Subjects() {
  const [{ id }] = useAddress();
  if (!useSession().registry) {
    return (
      <Page title="Schemas">
        <Card>
          <Empty
            icon={Braces}
            tone="neutral"
            title="No schema registry is configured"
            text="Set schema.registry.url on the broker, or start moldau console with --schema-registry-url."
          />
        </Card>
      </Page>
    );
  }
  if (id) return <Uses id={id} />;
  return (
    <Page title="Schemas" actions={<Action kind="primary" icon={Plus} label="Register schema" dialog={<Register />} />}>
      <List />
    </Page>
  );
}

/** A fact of a subject's latest version. Only the rows in view fetch theirs. */
function Latest({ subject, show }: { subject: string; show: (version: Version) => ReactNode }) {
  const { data } = useQuery({ ...versionQuery(subject, "latest"), refetchInterval: false, staleTime: 15_000 });
  return data ? show(data) : "–";
}

const columns: Column<string>[] = [
  links("Subject", "schemas", (subject) => subject),
  {
    title: "Format",
    width: 140,
    cell: (s) => (
      <Latest subject={s} show={(v) => <Badge tone="violet">{formatNames[v.schemaType ?? "AVRO"]}</Badge>} />
    ),
  },
  { title: "Latest version", width: 130, end: true, cell: (s) => <Latest subject={s} show={(v) => v.version} /> },
  { title: "Schema id", width: 120, end: true, cell: (s) => <Latest subject={s} show={(v) => v.id} /> },
];

function List() {
  const [{ q = "" }, change] = useAddress();
  const command = useCommand();
  const empty = q ? (
    <Empty icon={SearchX} tone="neutral" title="No subject matches" text="Try a shorter part of the name." />
  ) : (
    <Empty
      icon={Braces}
      title="No schemas"
      text="Serializers register the Avro, Protobuf or JSON Schema of a topic's values under the subject TOPIC-value."
    >
      <Command text={command("schema put", ["orders-value", "order.avsc"])} />
    </Empty>
  );
  return (
    <Loaded query={useQuery(subjectsQuery)}>
      {(subjects) => {
        const shown = subjects.filter((subject) => matches(subject, q));
        return (
          <Card>
            <header>
              <SearchBox label="Filter subjects" value={q} onChange={(text) => change({ q: text })} />
              <span className="grow end muted">{plural(shown.length, "subject")}</span>
            </header>
            <Table label="Subjects" columns={columns} rows={shown} rowKey={(subject) => subject} empty={empty} />
          </Card>
        );
      }}
    </Loaded>
  );
}

type Use = Pick<Version, "subject" | "version">;

const versionColumns: Column<Use>[] = [
  {
    title: "Subject",
    cell: (use) => <NameLink kind="schemas" name={use.subject} search={{ version: String(use.version) }} />,
  },
  { title: "Version", width: 120, end: true, cell: (use) => use.version },
];

function Uses({ id }: { id: string }) {
  return (
    <Page title={`Schema ${id}`} subtitle="The versions that have this id" parent={["Schemas", "/schemas"]}>
      <Loaded query={useQuery(usesQuery(id))}>
        {(uses) => (
          <Card>
            <Table
              label="Versions"
              columns={versionColumns}
              rows={uses}
              rowKey={(use) => `${use.version} ${use.subject}`}
            />
          </Card>
        )}
      </Loaded>
    </Page>
  );
}
