import { useState } from "react";
import { api, body, type Api } from "../../api/client";
import { useCommand } from "../../api/session";
import { bytes } from "../../lib/format";
import { prettify } from "../../lib/json";
import { quote } from "../../lib/shell";
import { Notice } from "../../ui/basics";
import { Checkbox, Pairs, SelectField, TextArea, TextField, type Option, type Pair } from "../../ui/controls";
import { Change } from "../../ui/Dialog";
import { fields, plainEncodings, wrote, type Draft } from "./Produce";
import { isMasked, recordsURL, type Row } from "./reading";

type Payload = Api["Payload"];
type Header = Api["RecordHeader"];
type Part = "key" | "value";

function isText(payload: Payload): boolean {
  return payload.format === "json" || payload.format === "text";
}

/** The start of an edit. It is empty for what was not loaded whole, so that no part of it is written. */
function draftOf(payload: Payload | null): Draft {
  if (payload === null) return { encoding: "null", text: "" };
  const text = (whole: string) => (payload.truncated ? "" : whole);
  if (payload.schema_id !== null && !payload.error) return { encoding: "schema", text: text(prettify(payload.text)) };
  // An input would change a carriage return.
  return isText(payload) && !payload.text.includes("\r")
    ? { encoding: "text", text: text(payload.text) }
    : { encoding: "base64", text: text(payload.base64) };
}

/** The stored bytes, as the fields of a record. */
function stored(field: string, payload: Payload | null) {
  if (payload === null) return { [field]: null };
  return isText(payload) ? { [field]: payload.text } : { [`${field}_base64`]: payload.base64 };
}

function storedHeader({ name, name_base64, value }: Header) {
  return { name, ...(name_base64 && { name_base64 }), ...stored("value", value) };
}

/** A header in the form. It keeps its stored bytes until it is edited. */
type HeaderPair = Pair & { header?: Header };

function pairOf(header: Header): HeaderPair {
  const { name, value } = header;
  const text = value === null ? "" : isText(value) ? value.text : value.base64;
  return Object.assign([name, text] as Pair, { header });
}

/** Edits a key or a value. draft is undefined while that is as stored. */
function PartFields({
  label,
  payload,
  draft,
  onChange,
}: {
  label: string;
  payload: Payload | null;
  draft?: Draft;
  onChange: (draft?: Draft) => void;
}) {
  const initial = draftOf(payload);
  const shown = draft ?? initial;
  const schema: Option[] =
    initial.encoding === "schema" ? [["schema", `JSON, encoded with schema ${payload?.schema_id}`]] : [];
  const change = (next: Draft) =>
    onChange(next.encoding === initial.encoding && next.text === initial.text ? undefined : next);
  return (
    <>
      <TextArea
        label={label}
        rows={label === "Key" ? 1 : 9}
        disabled={shown.encoding === "null"}
        placeholder={payload?.truncated && !draft ? `All ${bytes(payload.size)} are copied. Type to replace them.` : ""}
        value={shown.text}
        onChange={(text) => change({ ...shown, text })}
      />
      <SelectField
        label={`${label} format`}
        options={[...schema, ...plainEncodings]}
        value={shown.encoding}
        onChange={(encoding) => change({ ...shown, encoding } as Draft)}
      />
    </>
  );
}

function changed(part: Part, draft?: Draft) {
  return draft && { ...fields(part, draft), ...(draft.encoding === "schema" && { [`keep_${part}_schema`]: true }) };
}

/** Writes a record again. Only the edits are sent, and the server takes the rest from the log. */
export function Copy({ topic, original }: { topic: string; original: Row }) {
  const command = useCommand();
  const [key, setKey] = useState<Draft>();
  const [value, setValue] = useState<Draft>();
  const [edited, setEdited] = useState<HeaderPair[]>();
  const [partition, setPartition] = useState("");
  const [revives, setRevives] = useState(false);
  const aborted = original.transaction === "aborted" || original.transaction === "pending";
  const masked = isMasked(original);
  const wholeHeaders =
    !masked && !original.headers_omitted && original.headers.every((h) => !h.name_truncated && !h.value?.truncated);
  const pairs = edited ?? original.headers.map(pairOf);
  const headers = pairs.map((pair) => (pair.header ? storedHeader(pair.header) : { name: pair[0], value: pair[1] }));
  const changes = {
    ...changed("key", key),
    ...changed("value", value),
    ...(edited && { headers }),
    ...(partition !== "" && { partition: Number(partition) }),
  };
  const request = { ...changes, ...(revives && { allow_aborted: true }) };
  const path = { topic, partition: original.partition, offset: original.offset };
  const run = async () =>
    wrote(
      await body(
        api.POST("/topics/{topic}/partitions/{partition}/records/{offset}/copy", { params: { path }, body: request }),
      ),
    );

  // moldau put needs the whole record, and cannot name a schema by a record that has it.
  const spellable = (payload: Payload | null, draft?: Draft) =>
    draft ? draft.encoding !== "schema" : !payload?.truncated;
  const record = {
    ...(!key && { ...stored("key", original.key), partition: original.partition }),
    ...(!value && stored("value", original.value)),
    headers,
    ...changes,
  };
  const url = location.origin + recordsURL(topic, `partitions/${path.partition}/records/${path.offset}/copy`);
  const spelled =
    wholeHeaders && spellable(original.key, key) && spellable(original.value, value)
      ? `printf '%s\\n' ${quote(JSON.stringify(record))} | ${command("put", [topic], [["-f", "json"]])}`
      : `curl ${quote(url)} -d ${quote(JSON.stringify(request))}`;
  return (
    <Change
      title={`Produce to ${topic}`}
      verb="Produce"
      wide
      disabled={aborted && !revives}
      run={run}
      command={spelled}
    >
      <p className="muted">
        {masked
          ? "The record is masked for you, so it cannot be edited. The server copies it as it is stored."
          : "What you do not edit is copied byte for byte."}
      </p>
      {aborted && (
        <Notice tone="warn" title="The original's transaction was not committed">
          <Checkbox label="Write it anyway, for all consumers to read" checked={revives} onChange={setRevives} />
        </Notice>
      )}
      {!masked && <PartFields label="Key" payload={original.key} draft={key} onChange={setKey} />}
      {!masked && <PartFields label="Value" payload={original.value} draft={value} onChange={setValue} />}
      <TextField
        label="Partition"
        type="number"
        min={0}
        placeholder={key ? "By the key" : `${original.partition}, as the original`}
        value={partition}
        onChange={setPartition}
      />
      {original.headers.some((h) => h.value && !isText(h.value)) && wholeHeaders && (
        <p className="muted">A binary header shows as base64, and becomes that text if you edit it.</p>
      )}
      {wholeHeaders ? (
        <Pairs noun="header" unnamed pairs={pairs} onChange={setEdited} />
      ) : (
        !masked && <p className="muted">The headers are too large to edit, and are copied as they are.</p>
      )}
    </Change>
  );
}
