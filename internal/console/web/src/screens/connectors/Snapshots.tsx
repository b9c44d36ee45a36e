import { Camera, X } from "lucide-react";
import { useState } from "react";
import { path } from "../../api/client";
import { connect, type Snapshot } from "../../api/connect";
import { useCommand } from "../../api/session";
import { count } from "../../lib/format";
import { Card, State } from "../../ui/basics";
import { TextField } from "../../ui/controls";
import { Action, Change } from "../../ui/Dialog";
import { buttons, numbers, Table, texts, type Column } from "../../ui/Table";

const ended = (s: Snapshot) => s.state === "done" || s.state === "cancelled";

/** The snapshots of a source that takes them on request. */
export function Snapshots({ name, snapshots }: { name: string; snapshots: Snapshot[] }) {
  const columns: Column<Snapshot>[] = [
    texts("Table", (s) => s.table),
    { title: "State", width: 140, cell: (s) => <State state={s.state} /> },
    numbers("Rows", 120, (s) => s.rows, count),
    numbers("Estimated", 120, (s) => (s.estimated_rows < 0 ? undefined : s.estimated_rows), count),
    texts("Reason", (s) => s.reason),
    buttons(
      1,
      (s) =>
        !ended(s) && (
          <Action
            kind="quiet"
            icon={X}
            label={`Cancel the snapshot of ${s.table}`}
            dialog={<Cancel name={name} table={s.table} />}
          />
        ),
    ),
  ];
  return (
    <Card title="Snapshots" actions={<Action icon={Camera} label="Start snapshot" dialog={<Start name={name} />} />}>
      <Table
        label="Snapshots"
        columns={columns}
        rows={snapshots}
        rowKey={(s) => snapshots.indexOf(s)}
        empty={<p className="card-body muted">There has been none since the task was started.</p>}
      />
    </Card>
  );
}

function Start({ name }: { name: string }) {
  const command = useCommand();
  const [table, setTable] = useState("");
  const run = async () => {
    await connect("POST", path`/connectors/${name}/snapshots`, { table });
    return `Started a snapshot of ${table}`;
  };
  return (
    <Change
      title="Start a snapshot"
      verb="Start"
      run={run}
      disabled={table === ""}
      command={command("connect snapshot", [name, table])}
    >
      <p>The connector sends every row of the table again, while it goes on with the changes.</p>
      <TextField label="Table" required placeholder="public.orders" value={table} onChange={setTable} />
    </Change>
  );
}

function Cancel({ name, table }: { name: string; table: string }) {
  const command = useCommand();
  const run = async () => {
    await connect("POST", path`/connectors/${name}/snapshots`, { table, cancel: true });
    return `Cancelled the snapshot of ${table}`;
  };
  return (
    <Change
      title={`Cancel the snapshot of ${table}?`}
      verb="End snapshot"
      run={run}
      command={command("connect snapshot", [name, table], [["--cancel", true]])}
    >
      <p>The rows that it has not read yet are not sent.</p>
    </Change>
  );
}
