import { useQuery } from "@tanstack/react-query";
import { Link } from "@tanstack/react-router";
import { CopyPlus, Download, X } from "lucide-react";
import { useState } from "react";
import { api, body, type Api } from "../../api/client";
import { bytes, count, sentence, timestamp } from "../../lib/format";
import { hex, hexDump, utf8 } from "../../lib/hex";
import { Badge, Facts, Notice } from "../../ui/basics";
import { Code, CopyButton } from "../../ui/Code";
import { Button, Choices } from "../../ui/controls";
import { Action } from "../../ui/Dialog";
import { Loaded } from "../../ui/Loaded";
import { Produce } from "./Produce";
import { recordsURL, type Row } from "./reading";

type Payload = Api["Payload"];

const formatNames: Record<Payload["format"], string> = {
  json: "JSON",
  text: "Text",
  binary: "Binary",
  avro: "Avro",
  protobuf: "Protobuf",
  json_schema: "JSON Schema",
};

export function isJson({ format }: Payload): boolean {
  return format !== "text" && format !== "binary";
}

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
  const query = useQuery({
    queryKey: ["record", name, place],
    queryFn: ({ signal }) =>
      body(
        api.GET("/topics/{topic}/partitions/{partition}/records/{offset}", {
          params: { path: { topic: name, partition, offset }, query: { raw: true } },
          signal,
        }),
      ),
    refetchOnWindowFocus: false,
  });
  const record = query.data;
  const whole =
    record &&
    !record.headers_omitted &&
    [record.key, record.value, ...record.headers.map((h) => h.value)].every((p) => !p?.truncated);
  return (
    <aside className="card record" aria-label="Record">
      <header>
        <h2 className="grow">
          Partition {partition}, offset {offset}
        </h2>
        {whole && (
          <Action
            kind="quiet"
            icon={CopyPlus}
            label="Produce a copy"
            needs={["WRITE", rights]}
            dialog={<Produce topic={name} original={record} />}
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

function Details({ record, url }: { record: Row; url: string }) {
  const header = (value: Payload | null) =>
    value === null ? "null" : value.format === "binary" ? hex(atob(value.base64)) : value.text;
  return (
    <div className="card-body stack">
      <Facts facts={[["Time", timestamp(record.timestamp_ms)]]} />
      <Part title="Key" payload={record.key} url={`${url}/key`} />
      <Part title="Value" payload={record.value} url={`${url}/value`} />
      {record.headers.length > 0 && (
        <section>
          <h3>Headers</h3>
          <Facts facts={record.headers.map(({ name, value }, i) => [name, <code key={i}>{header(value)}</code>])} />
          {record.headers_omitted ? <p className="muted">and {count(record.headers_omitted)} more</p> : null}
        </section>
      )}
    </div>
  );
}

function Part({ title, payload, url }: { title: string; payload: Payload | null; url: string }) {
  const views = payload && isJson(payload) ? ["JSON", "Text", "Hex"] : ["Text", "Hex"];
  const [view, setView] = useState(payload?.format === "binary" ? "Hex" : (views[0] ?? ""));
  if (payload === null) {
    return (
      <section>
        <h3>{title}</h3>
        <code className="muted">null</code>
      </section>
    );
  }
  const text = view === "JSON" ? payload.text : view === "Hex" ? hexDump(payload.base64) : utf8(payload.base64);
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
        {!payload.truncated && <CopyButton text={text} label={`Copy the ${title.toLowerCase()}`} />}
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
      {payload.truncated && (
        <p className="muted">This is only the start. The download has all {bytes(payload.size)}.</p>
      )}
    </section>
  );
}
