import { useNavigate, useSearch } from "@tanstack/react-router";

/** The query of the address. It holds what a screen shows, so that every view has a link. */
export type Search = Partial<Record<string, string>>;

export function parseSearch(text: string): Search {
  return Object.fromEntries(new URLSearchParams(text));
}

export function stringifySearch(search: Search): string {
  const text = new URLSearchParams(
    Object.entries(search).filter((entry): entry is [string, string] => Boolean(entry[1])),
  ).toString();
  return text && `?${text}`;
}

/** Returns the query, and a function that changes parts of it without a new entry in the history. */
export function useAddress(): [Search, (changes: Search) => void] {
  const search: Search = useSearch({ strict: false });
  const navigate = useNavigate();
  return [
    search,
    (changes) =>
      void navigate({ to: ".", search: (old: Search) => ({ ...old, ...changes }), replace: true, resetScroll: false }),
  ];
}
