import { Link } from "@tanstack/react-router";
import type { Search } from "../lib/search";
import type { Column } from "./Table";

/** What has a screen for each name. */
export type Kind = "topics" | "groups" | "queues" | "schemas" | "connectors" | "brokers" | "links";

export function to(kind: Kind, name: string, search: Search = {}) {
  return { to: `/${kind}/$name`, params: { name }, search } as const;
}

export function NameLink({ kind, name, search }: { kind: Kind; name: string; search?: Search }) {
  return (
    <Link {...to(kind, name, search)} className="clip" title={name}>
      {name}
    </Link>
  );
}

/** A sortable column of links. */
export function links<Row>(title: string, kind: Kind, name: (row: Row) => string): Column<Row> {
  return { title, sort: name, cell: (row) => <NameLink kind={kind} name={name(row)} /> };
}
