import type { Api } from "../../api/client";
import { count, sentence } from "../../lib/format";
import { Badge, Facts } from "../../ui/basics";

const shownMax = 200;

/** Lists what a link leaves out, with whole causes. What is not expected comes first. */
export function Causes({ rows }: { rows: Api["Held"][] }) {
  const shown = rows.toSorted((a, b) => Number(a.expected ?? false) - Number(b.expected ?? false)).slice(0, shownMax);
  return (
    <>
      <Facts
        facts={shown.map(({ name, cause, expected }) => [
          name,
          <span key={name}>
            <Badge tone={expected ? "neutral" : "bad"}>{expected ? "Expected" : "Problem"}</Badge> {sentence(cause)}
          </span>,
        ])}
      />
      {rows.length > shownMax && <p className="muted">and {count(rows.length - shownMax)} more</p>}
    </>
  );
}
