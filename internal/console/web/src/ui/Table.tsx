import { useWindowVirtualizer } from "@tanstack/react-virtual";
import { ArrowDown, ArrowUp } from "lucide-react";
import { useLayoutEffect, useMemo, useRef, useState, type ReactNode } from "react";

export interface Column<Row> {
  title: string;
  cell: (row: Row) => ReactNode;
  /** Makes the column sortable. */
  sort?: (row: Row) => string | number | null | undefined;
  /** In pixels. Columns without a width share the rest. */
  width?: number;
  end?: boolean;
  /** The title is only read out, as for a column of buttons. */
  untitled?: boolean;
}

interface TableProps<Row> {
  label: string;
  columns: Column<Row>[];
  rows: Row[];
  rowKey: (row: Row) => string | number;
  /** Shown instead of a table without rows. */
  empty?: ReactNode;
  /** A shortcut for the mouse; a cell must offer the same to the keyboard. */
  onOpen?: (row: Row) => void;
  isSelected?: (row: Row) => boolean;
}

interface Order {
  title: string;
  descending: boolean;
}

const rowHeight = 40;
const flexibleWidthMin = 140;
/** A first column without a width has the name of its row. */
const nameWidthMin = 240;
/** A table with more rows renders only those near the viewport. */
const plainRowsMax = 200;
const collator = new Intl.Collator("en", { numeric: true });

function sorted<Row>(rows: Row[], columns: Column<Row>[], order: Order | undefined): Row[] {
  const key = columns.find((column) => column.title === order?.title)?.sort;
  if (!order || !key) return rows;
  return rows.toSorted((a, b) => {
    const [x, y] = order.descending ? [key(b), key(a)] : [key(a), key(b)];
    return typeof x === "string" && typeof y === "string" ? collator.compare(x, y) : Number(x ?? -1) - Number(y ?? -1);
  });
}

/** Returns the rows to render, as a range of indexes. */
function useVisibleRows(count: number) {
  const body = useRef<HTMLTableSectionElement>(null);
  const [top, setTop] = useState(0);
  const enabled = count > plainRowsMax;
  useLayoutEffect(() => {
    if (!enabled) return;
    const measure = () => setTop(Math.round((body.current?.getBoundingClientRect().top ?? 0) + window.scrollY));
    const observer = new ResizeObserver(measure);
    observer.observe(document.body);
    return () => observer.disconnect();
  }, [enabled]);
  const items = useWindowVirtualizer({
    enabled,
    count,
    estimateSize: () => rowHeight,
    overscan: 15,
    scrollMargin: top,
  }).getVirtualItems();
  return { body, first: enabled ? (items[0]?.index ?? 0) : 0, end: enabled ? (items.at(-1)?.index ?? 0) + 1 : count };
}

function Heading<Row>({
  column,
  order,
  onSort,
}: {
  column: Column<Row>;
  order?: Order;
  onSort: (order: Order) => void;
}) {
  const { title, width, end = false } = column;
  const own = order?.title === title ? order : undefined;
  return (
    <th
      scope="col"
      className={end ? "end" : undefined}
      style={{ width }}
      aria-sort={own && (own.descending ? "descending" : "ascending")}
    >
      {column.sort ? (
        <button type="button" onClick={() => onSort({ title, descending: own ? !own.descending : end })}>
          {title}
          {own && (own.descending ? <ArrowDown /> : <ArrowUp />)}
        </button>
      ) : (
        <span className={column.untitled ? "hidden-label" : undefined}>{title}</span>
      )}
    </th>
  );
}

function Gap({ rows }: { rows: number }) {
  return rows > 0 && <tr aria-hidden style={{ height: rows * rowHeight }} />;
}

export function Table<Row>({ label, columns, rows, rowKey, empty, onOpen, isSelected }: TableProps<Row>) {
  const [order, setOrder] = useState<Order>();
  const { body, first, end } = useVisibleRows(rows.length);
  const ordered = useMemo(() => sorted(rows, columns, order), [rows, columns, order]); // not again on each scroll
  if (rows.length === 0 && empty) return empty;
  const minWidth = columns.reduce(
    (total, column, i) => total + (column.width ?? (i === 0 ? nameWidthMin : flexibleWidthMin)),
    0,
  );
  return (
    <Scroller className="table-scroll" label={label}>
      <table aria-label={label} aria-rowcount={rows.length + 1} style={{ minWidth }}>
        <thead>
          <tr>
            {columns.map((column) => (
              <Heading key={column.title} column={column} order={order} onSort={setOrder} />
            ))}
          </tr>
        </thead>
        <tbody ref={body}>
          <Gap rows={first} />
          {ordered.slice(first, end).map((row, i) => (
            <tr
              key={rowKey(row)}
              aria-rowindex={first + i + 2}
              className={`item ${onOpen ? "openable" : ""} ${isSelected?.(row) ? "selected" : ""}`}
              onClick={onOpen && (() => onOpen(row))}
            >
              {columns.map((column) => (
                <td key={column.title} className={column.end ? "end" : undefined}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
          ))}
          <Gap rows={rows.length - end} />
        </tbody>
      </table>
    </Scroller>
  );
}

/** A box that may scroll, which the keyboard must be able to reach. */
export function Scroller({ className, label, children }: { className: string; label: string; children: ReactNode }) {
  return (
    // oxlint-disable-next-line jsx-a11y/no-noninteractive-tabindex, jsx-a11y/prefer-tag-over-role
    <div className={className} role="group" aria-label={label} tabIndex={0}>
      {children}
    </div>
  );
}

/** A sortable column of numbers. */
export function numbers<Row>(
  title: string,
  width: number,
  value: (row: Row) => number | null | undefined,
  format: (n: number | null | undefined) => string,
): Column<Row> {
  return { title, width, end: true, sort: value, cell: (row) => format(value(row)) };
}

/** A sortable column of text, which shows whole on hovering. */
export function texts<Row>(title: string, value: (row: Row) => string, width?: number): Column<Row> {
  return { title, width, sort: value, cell: (row) => <span title={value(row)}>{value(row) || "–"}</span> };
}

/** A column of buttons. */
export function buttons<Row>(count: number, cell: (row: Row) => ReactNode): Column<Row> {
  return {
    title: "Actions",
    untitled: true,
    end: true,
    width: 28 + 34 * count,
    cell: (row) => <div className="row">{cell(row)}</div>,
  };
}
