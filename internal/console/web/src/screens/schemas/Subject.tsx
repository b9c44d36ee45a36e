import { useQuery } from "@tanstack/react-query";
import { diffLines } from "diff";
import { Pencil, Plus, Trash2 } from "lucide-react";
import { useMemo } from "react";
import { formatNames, levelQuery, readable, versionQuery, versionsQuery, type Version } from "../../api/registry";
import { words } from "../../lib/format";
import { useAddress } from "../../lib/search";
import { Badge, Card, Facts, Notice } from "../../ui/basics";
import { Code, CopyButton } from "../../ui/Code";
import { Select, type Option } from "../../ui/controls";
import { Action } from "../../ui/Dialog";
import { NameLink } from "../../ui/links";
import { Loaded } from "../../ui/Loaded";
import { Page } from "../../ui/Page";
import { Scroller } from "../../ui/Table";
import { DeleteSubject, Register, SetLevel } from "./changes";

export function Subject({ name }: { name: string }) {
  const [{ version = "latest" }] = useAddress();
  const query = useQuery(versionQuery(name, version));
  const shown = query.data;
  const actions = shown && (
    <>
      <Action icon={Trash2} label="Delete" dialog={<DeleteSubject subject={name} />} />
      <Action kind="primary" icon={Plus} label="New version" dialog={<Register base={shown} />} />
    </>
  );
  return (
    <Page
      title={name}
      parent={["Schemas", "/schemas"]}
      badges={shown && <Badge tone="violet">{formatNames[shown.schemaType ?? "AVRO"]}</Badge>}
      actions={actions}
    >
      <Loaded query={query}>
        {(data) => (
          <div className="with-aside">
            <Text shown={data} />
            <About shown={data} />
          </div>
        )}
      </Loaded>
    </Page>
  );
}

function Text({ shown }: { shown: Version }) {
  const [{ compare = "" }, change] = useAddress();
  const versions = (useQuery(versionsQuery(shown.subject)).data ?? [shown.version]).toSorted((a, b) => b - a);
  const others = versions
    .filter((v) => v !== shown.version)
    .map((v): Option => [String(v), `Changes from version ${v}`]);
  return (
    <Card>
      <header>
        <Select
          label="Version"
          options={versions.map((v): Option => [String(v), `Version ${v}`])}
          value={String(shown.version)}
          onChange={(version) => change({ version, compare: "" })}
        />
        {others.length > 0 && (
          <Select
            label="Compare"
            options={[["", "The whole schema"], ...others]}
            value={compare}
            onChange={(version) => change({ compare: version })}
          />
        )}
        <span className="grow" />
        <CopyButton text={readable(shown)} label="Copy the schema" />
      </header>
      <div className="card-body">
        {compare ? (
          <Comparison shown={shown} other={compare} />
        ) : (
          <Code label="Schema" text={shown.schema} as={shown.schemaType === "PROTOBUF" ? "text" : "json"} />
        )}
      </div>
    </Card>
  );
}

function Comparison({ shown, other }: { shown: Version; other: string }) {
  return (
    <Loaded bare query={useQuery(versionQuery(shown.subject, other))}>
      {(before) => <Diff before={readable(before)} after={readable(shown)} />}
    </Loaded>
  );
}

const diffTimeoutMs = 1000;

function Diff({ before, after }: { before: string; after: string }) {
  const parts = useMemo(() => diffLines(before, after, { timeout: diffTimeoutMs }), [before, after]);
  if (!parts)
    return <Notice tone="neutral">These versions differ too much to compare here. Use moldau schema diff.</Notice>;
  return (
    <Scroller className="code mono" label="Changes">
      {parts.map(({ added, removed, value }, i) => {
        const Tag = added ? "ins" : removed ? "del" : "span";
        return (
          <Tag key={i} className={`diff-line ${added ? "good" : removed ? "bad" : ""}`}>
            {value.trimEnd().replace(/^/gm, added ? "+ " : removed ? "- " : "  ")}
          </Tag>
        );
      })}
    </Scroller>
  );
}

function About({ shown: { subject, id, references = [] } }: { shown: Version }) {
  const level = useQuery(levelQuery(subject)).data?.compatibilityLevel;
  const topic = /^([\w.-]+)-(?:key|value)$/.exec(subject)?.[1];
  const compatibility = level && (
    <div className="row">
      {words(level)}
      <Action
        kind="quiet"
        icon={Pencil}
        label="Change the compatibility level"
        dialog={<SetLevel subject={subject} current={level} />}
      />
    </div>
  );
  return (
    <Card title="About">
      <div className="card-body">
        <Facts
          facts={[
            ["Schema id", id],
            ["Topic", topic ? <NameLink key="topic" kind="topics" name={topic} /> : "–"],
            ["Compatibility", compatibility ?? "–"],
            [
              "Refers to",
              references.length === 0
                ? "–"
                : references.map((r) => (
                    <div key={r.name} className="clip">
                      <NameLink kind="schemas" name={r.subject} search={{ version: String(r.version) }} />
                    </div>
                  )),
            ],
          ]}
        />
      </div>
    </Card>
  );
}
