import { count, duration, type Maybe } from "../../lib/format";
import { Meter } from "../../ui/basics";
import type { Column } from "../../ui/Table";
import { isBehind } from "./lag";

interface Lagging {
  lag: Maybe;
  lag_seconds: Maybe;
}

/** The lag in records, with a bar relative to the highest of rows, and in time. */
export function lagColumns<Row extends Lagging>(rows: Row[]): Column<Row>[] {
  const highest = rows.reduce((most, row) => Math.max(most, row.lag ?? 0), 100);
  return [
    {
      title: "Lag",
      width: 170,
      end: true,
      sort: (row) => row.lag,
      cell: (row) => (
        <div className="row">
          {count(row.lag)}
          <Meter share={(row.lag ?? 0) / highest} tone={isBehind(row) ? "warn" : "accent"} />
        </div>
      ),
    },
    {
      title: "Time behind",
      width: 120,
      end: true,
      sort: (row) => row.lag_seconds,
      cell: (row) => <span className={isBehind(row) ? "toned warn" : undefined}>{duration(row.lag_seconds)}</span>,
    },
  ];
}
