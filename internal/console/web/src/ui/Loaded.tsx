import type { UseQueryResult } from "@tanstack/react-query";
import { CircleAlert, Lock, SearchX, Unplug } from "lucide-react";
import type { ReactNode } from "react";
import { statusOf } from "../api/client";
import { clock, sentence } from "../lib/format";
import { Empty, Notice } from "./basics";

export function Skeleton() {
  return (
    <output className="skeleton" aria-label="Loading">
      <span />
      <span />
      <span />
    </output>
  );
}

export function Failure({ error }: { error: Error }) {
  const text = sentence(error.message);
  const status = statusOf(error);
  if (status === 403) return <Empty icon={Lock} tone="neutral" title="You do not have access" text={text} />;
  if (status === 404) return <Empty icon={SearchX} tone="neutral" title="Not found" text={text} />;
  if (status >= 400 && status < 500)
    return <Empty icon={CircleAlert} tone="warn" title="That did not work" text={text} />;
  return <Empty icon={Unplug} tone="bad" title="Unreachable" text={text} />;
}

interface LoadedProps<Data> {
  query: UseQueryResult<Data>;
  /** The parent is a card already. */
  bare?: boolean;
  children: (data: Data) => ReactNode;
}

/** Shows the data of a query. A failure is always shown, and never looks like an empty result. */
export function Loaded<Data>({ query: { data, error, dataUpdatedAt }, bare, children }: LoadedProps<Data>) {
  if (data === undefined || (error && [403, 404].includes(statusOf(error)))) {
    return <div className={bare ? undefined : "card"}>{error ? <Failure error={error} /> : <Skeleton />}</div>;
  }
  return (
    <>
      {error && (
        <Notice tone="bad" title={`Unreachable; this is the state of ${clock(dataUpdatedAt)}`}>
          {sentence(error.message)}
        </Notice>
      )}
      {children(data)}
    </>
  );
}
