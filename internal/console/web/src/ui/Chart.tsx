import { useEffect, useEffectEvent, useRef, useState } from "react";
import uPlot from "uplot";
import "uplot/dist/uPlot.min.css";
import { clock, type Maybe } from "../lib/format";
import { themeColor, useTheme } from "../lib/theme";
import { Card, type Tone } from "./basics";

export interface Line {
  label: string;
  tone: Tone;
  values: (number | null)[];
}

interface ChartProps {
  title: string;
  timesMs: number[];
  lines: Line[];
  format: (n: Maybe) => string;
  /** Shown instead of a graph without lines. */
  missing: string;
}

const height = 168;

function options({ lines, format }: ChartProps, onCursor: (index?: number) => void): uPlot.Options {
  const axis = { stroke: themeColor("muted"), font: "11px Inter, sans-serif", ticks: { show: false } };
  const time = (seconds: number, step: number) => clock(seconds * 1000).slice(0, step < 60 ? 8 : 5);
  return {
    width: 0,
    height,
    padding: [8, 24, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false }, sync: { key: "time" } },
    scales: { y: { range: (_plot, _min, max) => [0, max > 0 ? max * 1.15 : 4] } },
    axes: [
      {
        ...axis,
        size: 24,
        space: 80,
        grid: { show: false },
        values: (_plot, all, _axis, _space, step) => all.map((t) => time(t, step)),
      },
      {
        ...axis,
        size: 56,
        space: 34,
        grid: { stroke: themeColor("line"), width: 1 },
        values: (_plot, all) => all.map(format),
      },
    ],
    series: [
      {},
      ...lines.map(({ tone }) => {
        const stroke = themeColor(tone);
        return {
          stroke,
          width: 1.75,
          fill: stroke.replace(")", ", 0.08)").replace("rgb(", "rgba("),
          points: { show: false },
        };
      }),
    ],
    hooks: { setCursor: [(plot) => onCursor(plot.cursor.idx ?? undefined)] },
  };
}

function Plot({ onCursor, ...chart }: ChartProps & { onCursor: (index?: number) => void }) {
  const box = useRef<HTMLElement>(null);
  const plot = useRef<uPlot>(null);
  const { timesMs, lines } = chart;
  const create = useEffectEvent((element: HTMLElement) => new uPlot(options(chart, onCursor), undefined, element));
  useEffect(() => {
    const element = box.current;
    if (!element) return;
    const created = (plot.current = create(element));
    const observer = new ResizeObserver(() => created.setSize({ width: element.clientWidth, height }));
    observer.observe(element);
    return () => {
      observer.disconnect();
      created.destroy();
    };
  }, []);
  useEffect(
    () => plot.current?.setData([timesMs.map((t) => t / 1000), ...lines.map((line) => line.values)]),
    [timesMs, lines],
  );
  return <figure ref={box} className="chart" aria-label={`Graph of ${chart.title}`} />;
}

/** A graph over time, with the values at the cursor or else the latest. */
export function Chart(chart: ChartProps) {
  const { title, timesMs, lines, format, missing } = chart;
  const [cursor, setCursor] = useState<number>();
  const theme = useTheme();
  const at = timesMs[cursor ?? -1];
  const drawable = lines.some((line) => line.values.filter((value) => value !== null).length > 1);
  return (
    <Card title={title} actions={at !== undefined && <span className="muted">{clock(at)}</span>}>
      <div className="card-body">
        <div className="legend">
          {lines.map(({ label, tone, values }) => (
            <div key={label} className={tone}>
              <strong>
                {format(
                  cursor === undefined
                    ? values.findLast((value, i) => value !== null && i >= values.length - 3)
                    : values[cursor],
                )}
              </strong>
              <span>{label}</span>
            </div>
          ))}
        </div>
        {drawable ? (
          <Plot key={`${theme} ${lines.length}`} {...chart} onCursor={setCursor} />
        ) : (
          <p className="chart chart-note">{lines.length > 0 ? "No measurements yet." : missing}</p>
        )}
      </div>
    </Card>
  );
}
