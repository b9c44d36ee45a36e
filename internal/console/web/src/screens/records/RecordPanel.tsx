import { useQuery } from "@tanstack/react-query";
import { Link } from "@tanstack/react-router";
import { CopyPlus, Download, X } from "lucide-react";
import { useState } from "react";
import { api, body, type Api } from "../../api/client";
import { bytes, count, sentence } from "../../lib/format";
import { hex, hexDump, isUtf8, utf8 } from "../../lib/hex";
import { useAddress } from "../../lib/search";
import { browserZone, knownZone, timestampIn } from "../../lib/zone";
import { Badge, Facts, Notice } from "../../ui/basics";
import { Code, CopyButton } from "../../ui/Code";
import { Button, Choices } from "../../ui/controls";
import { Action } from "../../ui/Dialog";
import { Loaded } from "../../ui/Loaded";
import { Copy } from "./Copy";
import { formatsOf, recordsURL, type Row } from "./reading";

type Payload = Api["Payload"];

const formatNames: Record<Payload["format"], string> = {
  json: "JSON",
  text: "Text",
  binary: "Binary",
  avro: "Avro",
  protobuf: "Protobuf",
  json_schema: "JSON Schema",
  int16: "Short",
  int32: "Integer",
  int64: "Long",
  float32: "Float",
  float64: "Double",
};

export function isJson({ format }: Payload): boolean {
  return format !== "text" && format !== "binary";
}

/** Marks a record that consumers of committed records do not see. */
export function TransactionMark({ record: { transaction } }: { record: Row }) {
  if (transaction === "aborted") return <Badge tone="bad">Aborted</Badge>;
  return transaction === "pending" && <Badge tone="warn">Uncommitted</Badge>;
}

const transactionTexts: Record<NonNullable<Row["transaction"]>, string> = {
  committed: "Committed",
  aborted: "Aborted. Consumers of committed records skip this record.",
  pending: "It or an earlier one was still open when this was read, so it may yet be aborted.",
};

/** Shows one record. place is PARTITION:OFFSET. */
export function RecordPanel({
  topic: { name, rights },
  place,
  onClose,
}: {
  topic: Api["TopicDetail"];
  place: string;
  onClose: () => void;
}) {
  const [partition = 0, offset = 0] = place.split(":").map(Number);
  const formats = formatsOf(useAddress()[0]);
  const query = useQuery({
    queryKey: ["record", name, place, formats],
    queryFn: ({ signal }) =>
      body(
        api.GET("/topics/{topic}/partitions/{partition}/records/{offset}", {
          params: { path: { topic: name, partition, offset }, query: { raw: true, ...formats } },
          signal,
        }),
      ),
    refetchOnWindowFocus: false,
  });
  const record = query.data;
  return (
    <aside className="card record" aria-label="Record">
      <header>
        <h2 className="grow">
          Partition {partition}, offset {offset} {record && <TransactionMark record={record} />}
        </h2>
        {record && (
          <Action
            kind="quiet"
            icon={CopyPlus}
            label="Produce a copy"
            needs={["WRITE", rights]}
            dialog={<Copy topic={name} original={record} />}
          />
        )}
        <Button kind="quiet" icon={X} label="Close the record" onClick={onClose} />
      </header>
      <Loaded bare query={query}>
        {(data) => <Details record={data} url={recordsURL(name, `partitions/${partition}/records/${offset}`)} />}
      </Loaded>
    </aside>
  );
}

function headerName({ name, name_base64, name_truncated }: Api["RecordHeader"]): string {
  return (name_base64 ? `${hex(atob(name_base64))} (hex)` : name) + (name_truncated ? "…" : "");
}

function HeaderValue({ value }: { value: Payload | null }) {
  if (value === null || value.size === 0) return <i className="muted">{value ? "empty" : "null"}</i>;
  if (value.masked === "whole") return <Badge tone="violet">Masked</Badge>;
  const binary = value.format === "binary";
  return (
    <>
      <code>{binary ? hex(atob(value.base64)) : value.text}</code>
      {binary && <i className="muted"> hex</i>}
      {value.truncated && <i className="muted"> … {bytes(value.size)} in all</i>}
    </>
  );
}

function Details({ record, url }: { record: Row; url: string }) {
  const zone = knownZone(useAddress()[0].zone);
  const facts: [string, string][] = [["Time", `${timestampIn(record.timestamp_ms, zone)} ${zone || browserZone}`]];
  if (record.transaction) facts.push(["Transaction", transactionTexts[record.transaction]]);
  return (
    <div className="card-body stack">
      <Facts facts={facts} />
      <Part key={`key ${record.key?.format}`} title="Key" payload={record.key} url={`${url}/key`} />
      <Part key={`value ${record.value?.format}`} title="Value" payload={record.value} url={`${url}/value`} />
      {record.headers.length > 0 && (
        <section>
          <h3>Headers</h3>
          <Facts facts={record.headers.map((h, i) => [headerName(h), <HeaderValue key={i} value={h.value} />])} />
          {record.headers_omitted ? <p className="muted">and {count(record.headers_omitted)} more</p> : null}
        </section>
      )}
    </div>
  );
}

const maskedNames = { fields: "Fields masked", whole: "Masked", bytes: "Bytes withheld" };

/** A key or value whose stored bytes the server withholds, so there is no other view and no download. */
function MaskedPart({ title, payload, masked }: { title: string; payload: Payload; masked: keyof typeof maskedNames }) {
  return (
    <section>
      <div className="row wrap">
        <h3>{title}</h3>
        {masked !== "whole" && <Badge>{formatNames[payload.format]}</Badge>}
        <Badge tone="violet">{maskedNames[masked]}</Badge>
      </div>
      {payload.error && <Notice tone="warn">{sentence(payload.error)}</Notice>}
      {masked !== "whole" && <Code label={title} text={payload.text} as="json" />}
      {payload.truncated && <p className="muted">This is only the start. An export has the rest.</p>}
    </section>
  );
}

function Part({ title, payload, url }: { title: string; payload: Payload | null; url: string }) {
  const views = payload && isJson(payload) ? ["JSON", "Text", "Hex"] : ["Text", "Hex"];
  const [view, setView] = useState(payload?.format === "binary" ? "Hex" : (views[0] ?? ""));
  if (payload === null) {
    return (
      <section>
        <h3>{title}</h3>
        <i className="muted">null</i>
      </section>
    );
  }
  if (payload.masked) return <MaskedPart title={title} payload={payload} masked={payload.masked} />;
  const text = view === "JSON" ? payload.text : view === "Hex" ? hexDump(payload.base64) : utf8(payload.base64);
  const exact = view !== "Text" || isUtf8(payload.base64);
  return (
    <section>
      <div className="row wrap">
        <h3>{title}</h3>
        <Badge tone={payload.schema_id === null ? "neutral" : "violet"}>{formatNames[payload.format]}</Badge>
        <p className="size muted">
          {bytes(payload.size)}
          {payload.schema_id !== null && (
            <>
              {" "}
              ·{" "}
              <Link to="/schemas" search={{ id: String(payload.schema_id) }}>
                schema {payload.schema_id}
              </Link>
            </>
          )}
        </p>
        <Choices label={`View of the ${title.toLowerCase()}`} options={views} value={view} onChange={setView} />
        {!payload.truncated && exact && <CopyButton text={text} label={`Copy the ${title.toLowerCase()}`} />}
        <a
          className="button quiet"
          download
          href={url}
          aria-label={`Download the ${title.toLowerCase()}`}
          title="Download"
        >
          <Download />
        </a>
      </div>
      {payload.error && <Notice tone="warn">{sentence(payload.error)}</Notice>}
      <Code label={title} text={text} as={view === "JSON" ? "json" : view === "Hex" ? "table" : "text"} />
      {!exact && !payload.truncated && <p className="muted">Bytes that are not UTF-8 show as �. Hex has them.</p>}
      {payload.truncated && (
        <p className="muted">This is only the start. The download has all {bytes(payload.size)}.</p>
      )}
    </section>
  );
}
