import { Download, Funnel, Radio, RefreshCw, X } from "lucide-react";
import { useState } from "react";
import type { Api } from "../../api/client";
import { useCommand, useSession } from "../../api/session";
import { timestamp } from "../../lib/format";
import { useAddress } from "../../lib/search";
import { Command } from "../../ui/Code";
import { Button, Select, SelectField, TextField, type Option } from "../../ui/controls";
import { Modal, useDialog } from "../../ui/Dialog";
import { timePosition } from "../PositionField";
import { recordsURL, type Selection } from "./reading";

const starts: Option[] = [
  ["", "Newest first"],
  ["oldest", "Oldest first"],
  ["offset", "From an offset"],
  ["time", "From a time"],
];

/** Splits the from of an address into the choice among starts and the text of its input. */
function splitStart(from: string): { kind: string; text: string } {
  if (from.startsWith("@"))
    return {
      kind: "time",
      text: timestamp(Date.parse(from.slice(1)))
        .slice(0, 19)
        .replace(" ", "T"),
    };
  return /^-?\d+$/.test(from) ? { kind: "offset", text: from } : { kind: from, text: "" };
}

/** Edits the selection in the address. Typed text applies on Enter, because a scan is not free. */
export function Toolbar({ topic, onRefresh }: { topic: Api["TopicDetail"]; onRefresh: () => void }) {
  const [{ from = "", partition = "", filter = "", live }, change] = useAddress();
  const show = useDialog();
  const [start, setStart] = useState(splitStart(from));
  const [expression, setExpression] = useState(filter);
  const chooseStart = (kind: string) =>
    kind === "offset" || kind === "time" || kind === from ? setStart({ kind, text: "" }) : change({ from: kind });
  const apply = () => {
    const next = {
      from: start.kind === "time" ? timePosition(start.text) : start.kind === "offset" ? start.text : start.kind,
      filter: expression.trim(),
    };
    if (next.from === from && next.filter === filter) onRefresh();
    else change(next);
  };
  const partitions: Option[] = [
    ["", "All partitions"],
    ...topic.partitions.map((p): Option => [String(p.partition), `Partition ${p.partition}`]),
  ];
  return (
    <form
      className="row wrap"
      onSubmit={(event) => {
        event.preventDefault();
        apply();
      }}
    >
      {!live && <Select label="Start" options={starts} value={start.kind} onChange={chooseStart} />}
      {!live && (start.kind === "offset" || start.kind === "time") && (
        <input
          className="input"
          required
          aria-label={start.kind === "time" ? "Local time" : "Offset"}
          type={start.kind === "time" ? "datetime-local" : "number"}
          step={1}
          value={start.text}
          onChange={(e) => setStart({ ...start, text: e.target.value })}
        />
      )}
      <Select
        label="Partition"
        options={partitions}
        value={partition}
        onChange={(next) => change({ partition: next })}
      />
      <div className="search filter">
        <Funnel />
        <input
          className="input mono"
          aria-label="Filter"
          spellCheck={false}
          placeholder={`value.amount > 100 || value contains "text"`}
          value={expression}
          onChange={(e) => setExpression(e.target.value)}
        />
      </div>
      <Button type="submit" icon={RefreshCw} label="Read" />
      <Button
        icon={Radio}
        label="Live"
        aria-pressed={Boolean(live)}
        onClick={() => change({ live: live ? "" : "1" })}
      />
      <Button
        icon={Download}
        label="Export"
        onClick={() => show(<Export topic={topic.name} selection={{ from, partition, filter }} />)}
      />
    </form>
  );
}

const formats: Option[] = [
  ["jsonl", "JSON lines, which moldau put reads"],
  ["csv", "CSV, for a spreadsheet"],
];

function Export({ topic, selection }: { topic: string; selection: Selection }) {
  const show = useDialog();
  const command = useCommand();
  const { registry_url } = useSession();
  const [format, setFormat] = useState("jsonl");
  const [limit, setLimit] = useState("10000");
  const { from, partition, filter } = selection;
  const close = () => show(null);
  return (
    <Modal className="dialog" label="Export records" onClose={close}>
      <form className="stack" method="dialog">
        <header className="row">
          <h2 className="grow">Export records</h2>
          <Button kind="quiet" icon={X} label="Close" onClick={close} />
        </header>
        <p className="muted">The file has the records of the current start, partition and filter, in the same order.</p>
        <div className="fields">
          <SelectField label="Format" options={formats} value={format} onChange={setFormat} />
          <TextField label="At most" type="number" min={1} value={limit} onChange={setLimit} />
        </div>
        <Command
          text={command(
            "cat",
            [topic],
            [
              ["-e", true],
              ["-o", "json"],
              ["--from", from !== "oldest" && from],
              ["-p", partition],
              ["--where", filter],
              ["-n", from && limit], // cat cannot read the newest first
              ["--registry", registry_url],
            ],
          )}
        />
        <footer className="row">
          <a
            className="button primary"
            download
            href={recordsURL(topic, "export", { ...selection, format, limit })}
            onClick={() => setTimeout(close)}
          >
            <Download />
            Download
          </a>
        </footer>
      </form>
    </Modal>
  );
}
