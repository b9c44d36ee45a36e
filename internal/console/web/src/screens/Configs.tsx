import type { UseQueryResult } from "@tanstack/react-query";
import { Pencil, SearchX, Undo2 } from "lucide-react";
import { useState } from "react";
import type { Api } from "../api/client";
import { useCommand } from "../api/session";
import { bytes, duration, matches, words } from "../lib/format";
import { useAddress } from "../lib/search";
import { Badge, Card, Empty, Notice } from "../ui/basics";
import { SearchBox, SelectField, TextField } from "../ui/controls";
import { Action, Change } from "../ui/Dialog";
import { Loaded } from "../ui/Loaded";
import { buttons, Table, type Column } from "../ui/Table";

type Config = Api["DocumentedConfig"];

/** What has configs, and how they are changed. */
export interface Owner {
  /** As the config command names it. */
  kind: "topic" | "broker" | "group";
  name: string;
  rights: string[] | null | undefined;
  alter: (body: Api["ConfigChanges"]) => Promise<unknown>;
  /** What a topic loses if tiered storage is turned off. */
  remoteUsage?: string;
}

/** Says a number of milliseconds or bytes in larger units. */
function inWords(name: string, value: string | null): string {
  const n = Number(value);
  if (!(n >= 1000)) return "";
  if (n > Number.MAX_SAFE_INTEGER) return "no limit";
  return name.endsWith(".ms") ? duration(n / 1000) : name.endsWith(".bytes") ? bytes(n) : "";
}

/** Says how a plain number is read, or else which units a config takes. The server parses them. */
function unitHint(name: string, value: string): string {
  const [, unit] = /\.(ms|seconds|minutes|hours|bytes)$/.exec(name) ?? [];
  if (!unit) return "";
  const reading = /^\d+$/.test(value) ? `${inWords(name, value) || `${value} ${unit}`}. ` : "";
  return `${reading}A plain number is in ${unit}; ${unit === "bytes" ? "500MB and 2GiB" : "12h and 7d"} work too.`;
}

function columns(owner: Owner): Column<Config>[] {
  const needs: [string, Owner["rights"]] = ["ALTER_CONFIGS", owner.rights];
  return [
    { title: "Name", sort: (c) => c.name, cell: (c) => <code title={c.documentation || c.name}>{c.name}</code> },
    {
      title: "Value",
      cell: ({ name, value, sensitive }) => (
        <span title={value ?? undefined}>
          <code>{sensitive ? "••••••" : (value ?? "–")}</code>{" "}
          <span className="aside muted">{inWords(name, value)}</span>
        </span>
      ),
    },
    {
      title: "Source",
      width: 190,
      sort: (c) => c.source,
      cell: (c) =>
        c.own ? (
          <Badge tone="accent">Set here</Badge>
        ) : (
          <span className="muted">{words(c.source.replace("_CONFIG", ""))}</span>
        ),
    },
    // Moldau's own topic configs are marked read-only only so that mirrors do not copy them.
    buttons(2, (c) => (
      <>
        {c.own && (
          <Action
            kind="quiet"
            icon={Undo2}
            label={`Unset ${c.name}`}
            needs={needs}
            dialog={<Unset owner={owner} config={c} />}
          />
        )}
        {(!c.read_only || owner.kind === "topic") && (
          <Action
            kind="quiet"
            icon={Pencil}
            label={`Edit ${c.name}`}
            needs={needs}
            dialog={<Edit owner={owner} config={c} />}
          />
        )}
      </>
    )),
  ];
}

export function Configs({ owner, query }: { owner: Owner; query: UseQueryResult<Api["ConfigList"]> }) {
  const [{ q = "" }, change] = useAddress();
  return (
    <Loaded query={query}>
      {({ configs }) => (
        <Card
          title="Configs"
          actions={<SearchBox label="Filter configs" value={q} onChange={(text) => change({ q: text })} />}
        >
          <Table
            label="Configs"
            columns={columns(owner)}
            rows={configs.filter((c) => matches(c.name, q)).toSorted((a, b) => Number(b.own) - Number(a.own))}
            rowKey={(c) => c.name}
            empty={
              <Empty icon={SearchX} tone="neutral" title="No config matches" text="Try a shorter part of the name." />
            }
          />
        </Card>
      )}
    </Loaded>
  );
}

/** Changing these can delete records at once. */
const destructive = /^(log\.)?(retention\.|cleanup\.policy)/;

/** Whether a change, to null for an unset, turns tiered storage off. */
function endsTiering(name: string, before: string | null, after: string | null): boolean {
  const on = (value: string | null) => value?.trim().toLowerCase() === "true";
  return name === "remote.storage.enable" && on(before) && !on(after);
}

function TieringLoss({ owner }: { owner: Owner }) {
  return (
    <Notice tone="warn">This turns tiered storage off, and deletes {owner.remoteUsage}. It cannot be undone.</Notice>
  );
}

function Edit({
  owner,
  config: { name, type, sensitive, documentation, value: before },
}: {
  owner: Owner;
  config: Config;
}) {
  const command = useCommand();
  const [value, setValue] = useState(before ?? "");
  const loses = endsTiering(name, before, value);
  const run = async () => {
    await owner.alter({ configs: { [name]: value } });
    return `Set ${name}`;
  };
  return (
    <Change
      title={`Edit ${name}`}
      verb="Save"
      danger={loses || destructive.test(name)}
      confirm={loses ? owner.name : undefined}
      run={run}
      command={command("config set", [owner.kind, owner.name, `${name}=${sensitive ? "SECRET" : value}`])}
    >
      {documentation && <p className="muted">{documentation}</p>}
      {type === "BOOLEAN" ? (
        <SelectField label="Value" options={["true", "false"]} value={value} onChange={setValue} />
      ) : (
        <TextField
          label="Value"
          type={sensitive ? "password" : "text"}
          hint={unitHint(name, value)}
          value={value}
          onChange={setValue}
        />
      )}
      {destructive.test(name) && <p>Records that the new value does not keep are deleted within minutes.</p>}
      {loses && <TieringLoss owner={owner} />}
    </Change>
  );
}

function Unset({ owner, config: { name, value, synonyms } }: { owner: Owner; config: Config }) {
  const command = useCommand();
  const next = synonyms[1]?.value;
  const loses = endsTiering(name, value, null);
  const run = async () => {
    await owner.alter({ configs: { [name]: null } });
    return `Unset ${name}`;
  };
  return (
    <Change
      title={`Unset ${name}`}
      verb="Unset"
      danger={loses || destructive.test(name)}
      confirm={loses ? owner.name : undefined}
      run={run}
      command={command("config unset", [owner.kind, owner.name, name])}
    >
      <p>The default applies again{next ? `, which is ${next}` : ""}.</p>
      {loses && <TieringLoss owner={owner} />}
    </Change>
  );
}
