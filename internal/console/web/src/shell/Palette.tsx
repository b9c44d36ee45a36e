/* oxlint-disable jsx-a11y/prefer-tag-over-role -- a native select cannot be a list of links under a search field */
import { useQuery } from "@tanstack/react-query";
import { Link, useNavigate, type LinkOptions } from "@tanstack/react-router";
import { Braces, Cable, Inbox, Layers, Search, Users, type LucideIcon } from "lucide-react";
import { useState, type KeyboardEvent } from "react";
import { statusOf } from "../api/client";
import { connectorsQuery } from "../api/connect";
import { groupsQuery, queuesQuery, topicsQuery } from "../api/queries";
import { subjectsQuery } from "../api/registry";
import { useSession } from "../api/session";
import { Modal, useDialog } from "../ui/Dialog";
import { to, type Kind } from "../ui/links";
import { sections } from "./sections";

interface Entry {
  name: string;
  noun: string;
  icon: LucideIcon;
  link: LinkOptions;
}

const resultsMax = 10;

function entries(kind: Kind, noun: string, icon: LucideIcon, names: string[] = []): Entry[] {
  return names.map((name) => ({ name, noun, icon, link: to(kind, name) }));
}

/** Returns what can be found, and a note if that is not everything. */
function useEntries(): { all: Entry[]; note?: string } {
  const session = useSession();
  const once = { refetchInterval: false } as const;
  const topics = useQuery({ ...topicsQuery(false), ...once });
  const groups = useQuery({ ...groupsQuery(), ...once });
  const queues = useQuery({ ...queuesQuery, ...once });
  const subjects = useQuery({ ...subjectsQuery, ...once, enabled: session.registry });
  const connectors = useQuery({ ...connectorsQuery, ...once, enabled: session.connect });
  const name = (named: { name: string }) => named.name;
  const all = [
    ...sections.flatMap(({ screens }) =>
      screens.map((screen): Entry => ({
        name: screen.title,
        noun: "Screen",
        icon: screen.icon,
        link: { to: screen.to },
      })),
    ),
    ...entries("topics", "Topic", Layers, topics.data?.topics.map(name)),
    ...entries("groups", "Group", Users, groups.data?.groups.map(name)),
    ...entries("queues", "Queue", Inbox, queues.data?.queues.map(name)),
    ...entries("schemas", "Subject", Braces, subjects.data),
    ...entries("connectors", "Connector", Cable, Object.keys(connectors.data ?? {})),
  ];
  const lists = [topics, groups, queues, subjects, connectors];
  const failure = lists.find(({ error }) => error && statusOf(error) !== 403)?.error;
  if (failure) return { all, note: `Not everything could be searched: ${failure.message}` };
  return { all, note: lists.some((list) => list.isLoading) ? "Searching…" : undefined };
}

/** The entries that contain every word, the shortest names first. */
function best(all: Entry[], text: string): Entry[] {
  const wanted = text.toLowerCase().split(" ").filter(Boolean);
  const found = all.filter(({ name }) => wanted.every((word) => name.toLowerCase().includes(word)));
  return (wanted.length > 0 ? found.toSorted((a, b) => a.name.length - b.name.length) : found).slice(0, resultsMax);
}

export function Palette() {
  const show = useDialog();
  const navigate = useNavigate();
  const [text, setText] = useState("");
  const [cursor, setCursor] = useState(0);
  const { all, note } = useEntries();
  const results = best(all, text);
  const close = () => show(null);
  const onKeyDown = (event: KeyboardEvent) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    const chosen = results[cursor];
    if (step && results.length > 0) setCursor((cursor + step + results.length) % results.length);
    else if (event.key === "Enter" && chosen) void navigate(chosen.link).then(close);
    else return;
    event.preventDefault();
  };
  const type = (next: string) => {
    setText(next);
    setCursor(0);
  };
  return (
    <Modal className="palette" label="Search" onClose={close}>
      <div className="row">
        <Search />
        <input
          className="grow"
          role="combobox"
          aria-label="Search"
          aria-expanded={results.length > 0}
          aria-controls="results"
          aria-activedescendant={results[cursor] && `result-${cursor}`}
          placeholder="Search topics, groups, queues, schemas and connectors"
          value={text}
          onChange={(e) => type(e.target.value)}
          onKeyDown={onKeyDown}
        />
      </div>
      <div id="results" className="palette-results" role="listbox" aria-label="Results" hidden={results.length === 0}>
        {results.map(({ name, noun, icon: Icon, link }, i) => (
          <Link
            {...link}
            key={noun + name}
            id={`result-${i}`}
            className="row"
            role="option"
            aria-selected={i === cursor}
            tabIndex={-1}
            onClick={close}
            onMouseMove={() => setCursor(i)}
          >
            <Icon className="muted" />
            <span className="grow clip">{name}</span>
            <span className="muted">{noun}</span>
          </Link>
        ))}
      </div>
      {(note || results.length === 0) && <p className="muted">{note ?? "Nothing has that name."}</p>}
    </Modal>
  );
}
