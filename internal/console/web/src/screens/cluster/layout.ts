import { graphlib, layout } from "@dagrejs/dagre";

export const nodeSize = { width: 184, height: 50 };

interface Edge {
  from: string;
  to: string;
}

interface Point {
  x: number;
  y: number;
}

export interface Layout {
  width: number;
  height: number;
  places: Map<string, { left: number; top: number }>;
  /** Each with an SVG path. */
  edges: (Edge & { path: string })[];
}

/** A curve through points that leaves and reaches each one horizontally. */
function curve(points: Point[]): string {
  return points
    .map(({ x, y }, i) => {
      const last = points[i - 1];
      return last ? `C${(last.x + x) / 2} ${last.y} ${(last.x + x) / 2} ${y} ${x} ${y}` : `M${x} ${y}`;
    })
    .join("");
}

/** Places the nodes of a graph in columns, so that its edges point right. */
export function layOut(ids: string[], edges: Edge[]): Layout {
  const graph = new graphlib.Graph();
  graph.setGraph({ rankdir: "LR", nodesep: 22, ranksep: 44, marginx: 24, marginy: 32 });
  ids.forEach((id) => graph.setNode(id, { ...nodeSize }));
  edges.forEach((edge) => graph.setEdge(edge.from, edge.to, {}));
  layout(graph);

  const center = (id: string) => graph.node(id) as Point;
  const path = ({ from, to }: Edge) => {
    const [start, end] = [center(from), center(to)];
    const half = (Math.sign(end.x - start.x) * nodeSize.width) / 2;
    // An edge that skips columns has a waypoint in each, at every second place, and crosses it straight.
    const skipped = (graph.edge(from, to).points as Point[]).slice(1, -1).filter((_, i) => i % 2 === 1);
    const crossings = skipped.flatMap(({ x, y }) => [
      { x: x - half, y },
      { x: x + half, y },
    ]);
    return curve([{ x: start.x + half, y: start.y }, ...crossings, { x: end.x - half, y: end.y }]);
  };
  const { width = 0, height = 0 } = graph.graph();
  return {
    width,
    height,
    places: new Map(
      ids.map((id) => [id, { left: center(id).x - nodeSize.width / 2, top: center(id).y - nodeSize.height / 2 }]),
    ),
    edges: edges.map((edge) => ({ ...edge, path: path(edge) })),
  };
}
