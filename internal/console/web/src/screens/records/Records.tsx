import { Inbox, SearchX } from "lucide-react";
import { useState, type ReactNode } from "react";
import type { Api } from "../../api/client";
import { useCommand } from "../../api/session";
import { count, plural, sentence } from "../../lib/format";
import { hex } from "../../lib/hex";
import { usePhone } from "../../lib/phone";
import { useAddress } from "../../lib/search";
import { browserZone, knownZone, timestampIn } from "../../lib/zone";
import { Badge, Card, Empty, Notice, Warnings } from "../../ui/basics";
import { Command, Json } from "../../ui/Code";
import { Button } from "../../ui/controls";
import { Failure, Skeleton } from "../../ui/Loaded";
import { Table, type Column } from "../../ui/Table";
import { selectionOf, usePages, useTail, type Reading, type Row, type Selection } from "./reading";
import { isJson, RecordPanel, TransactionMark } from "./RecordPanel";
import { Toolbar } from "./Toolbar";

export function Records({ topic }: { topic: Api["TopicDetail"] }) {
  const [address, change] = useAddress();
  const { from, until, filter, zone, live, record } = address;
  const [refreshes, setRefreshes] = useState(0);
  const selection = selectionOf(address);
  const List = live ? LiveList : PagedList;
  return (
    <>
      <Toolbar key={`${from} ${until} ${filter} ${zone}`} topic={topic} onRefresh={() => setRefreshes(refreshes + 1)} />
      <div className="browser">
        <Card>
          <List key={JSON.stringify([selection, refreshes])} topic={topic.name} selection={selection} />
        </Card>
        {record && <RecordPanel key={record} topic={topic} place={record} onClose={() => change({ record: "" })} />}
      </div>
    </>
  );
}

interface ListProps {
  topic: string;
  selection: Selection;
}

function PagedList({ topic, selection }: ListProps) {
  const { reading, error, busy, complete, more, stop } = usePages(topic, selection);
  const command = useCommand();
  const empty = () => {
    if (error) return <Failure error={error} />;
    if (busy) return <Skeleton />;
    if (selection.filter)
      return (
        <Empty
          icon={SearchX}
          tone="neutral"
          title={complete ? "No record matches" : "No match so far"}
          text={`${reading.search ? `The search for the text “${reading.search}”` : "The filter"} has looked at ${plural(reading.scanned, "record")}.`}
        />
      );
    if (!complete || reading.warnings.length > 0)
      return <Empty icon={SearchX} tone="neutral" title="No records were read" text="The topic may have some." />;
    return (
      <Empty icon={Inbox} title="No records here" text="Write one with Produce, or from a terminal.">
        <Command text={command("put", [topic, "hello"])} />
      </Empty>
    );
  };
  return (
    <RecordTable reading={reading} error={error} empty={empty()} filtered={Boolean(selection.filter)}>
      {busy ? (
        <Button label="Stop" onClick={stop} />
      ) : complete ? (
        <span className="muted">No more records</span>
      ) : (
        <Button label={error ? "Try again" : selection.filter ? "Keep searching" : "Load more"} onClick={more} />
      )}
    </RecordTable>
  );
}

function LiveList({ topic, selection }: ListProps) {
  const { reading, connected, error } = useTail(topic, selection);
  const empty = error ? (
    <Failure error={error} />
  ) : (
    <Empty icon={Inbox} title="Waiting for records" text="New records appear here as they are written." />
  );
  return (
    <RecordTable reading={reading} error={error} empty={empty} filtered={Boolean(selection.filter)}>
      {reading.skipped > 0 && <span className="muted">Skipped {count(reading.skipped)} to keep up</span>}
      <Badge dot tone={connected ? "good" : error ? "bad" : "warn"}>
        {connected ? "Following" : error ? "Stopped" : "Connecting"}
      </Badge>
    </RecordTable>
  );
}

const hexPreviewBytes = 48;
/** More than a cell can show. */
const previewChars = 240;

function Preview({ payload }: { payload: Api["Payload"] | null }) {
  if (payload === null) return <i className="muted">null</i>;
  if (payload.masked === "whole") return <Badge tone="violet">Masked</Badge>;
  if (payload.size === 0) return <i className="muted">empty</i>;
  if (payload.format === "binary")
    return <code className="muted">{hex(atob(payload.base64).slice(0, hexPreviewBytes))}</code>;
  const text = payload.text.slice(0, previewChars);
  return <code>{isJson(payload) ? <Json text={text} pretty={false} /> : text}</code>;
}

function place({ partition, offset }: Row): string {
  return `${partition}:${offset}`;
}

interface RecordTableProps {
  reading: Reading;
  error: Error | null;
  empty: ReactNode;
  filtered: boolean;
  /** The end of the footer. */
  children: ReactNode;
}

function RecordTable({
  reading: { records, scanned, warnings, filterErrors, firstFilterError, approximateOrder, masked },
  error,
  empty,
  filtered,
  children,
}: RecordTableProps) {
  const [{ record: selected, zone: chosen }, change] = useAddress();
  const zone = knownZone(chosen);
  const phone = usePhone();
  const [now] = useState(Date.now);
  const today = timestampIn(now, zone).slice(0, 11);
  const allToday = records.every((r) => timestampIn(r.timestamp_ms, zone).startsWith(today));
  const columns: Column<Row>[] = [
    {
      title: "Time",
      width: allToday ? 120 : 200,
      cell: (r) => (
        <time className="muted" title={zone || browserZone}>
          {timestampIn(r.timestamp_ms, zone).slice(allToday ? today.length : 0)}
        </time>
      ),
    },
    { title: "Partition", width: 80, end: true, cell: (r) => r.partition },
    {
      title: "Offset",
      width: phone ? 76 : 96,
      end: true,
      cell: (r) => (
        <button type="button" className="link" aria-label={`Open offset ${r.offset} of partition ${r.partition}`}>
          {r.offset}
        </button>
      ),
    },
    { title: "Key", width: phone ? 80 : selected ? 110 : 190, cell: (r) => <Preview payload={r.key} /> },
    {
      title: "Value",
      cell: (r) => (
        <>
          <TransactionMark record={r} /> <Preview payload={r.value} />
        </>
      ),
    },
  ];
  const shown = plural(records.length, "record");
  const tally = filtered ? `${shown} shown of ${count(scanned)} scanned` : shown;
  const notices =
    masked.length > 0 || warnings.length > 0 || filterErrors > 0 || approximateOrder || (error && records.length > 0);
  return (
    <>
      {notices && (
        <div className="card-body stack">
          <Warnings warnings={warnings} />
          {masked.length > 0 && (
            <Notice tone="neutral">Masked for you, also in searches and exports: {masked.join(", ")}.</Notice>
          )}
          {approximateOrder && (
            <Notice tone="neutral">
              Some partitions took longer to read, so the records are in order only within each partition.
            </Notice>
          )}
          {filterErrors > 0 && (
            <Notice tone="warn" title={`The filter could not be evaluated for ${plural(filterErrors, "record")}`}>
              {sentence(firstFilterError)}
            </Notice>
          )}
          {error && records.length > 0 && <Notice tone="bad">{sentence(error.message)}</Notice>}
        </div>
      )}
      <Table
        label="Records"
        columns={phone ? columns.slice(2) : columns} // the panel has the time and the partition
        rows={records}
        rowKey={place}
        empty={empty}
        onOpen={(r) => change({ record: place(r) })}
        isSelected={(r) => place(r) === selected}
      />
      <footer className="row">
        <span className="grow muted">{(records.length > 0 || !error) && tally}</span>
        {children}
      </footer>
    </>
  );
}
