import type { Api } from "../../api/client";
import { ago, plural, sentence } from "../../lib/format";
import { Card, Notice } from "../../ui/basics";
import { Causes } from "./Causes";

/** What follows the source besides records. */
export function Followers({ link }: { link: Api["LinkDetail"] }) {
  const absent = link.summary.state === "ended" ? "The link has ended." : "The link leaves them out.";
  const kinds = [
    ["Groups", "group", link.groups],
    ["ACLs", "ACL", link.acls],
    ["Schemas", "subject", link.schemas],
  ] as const;
  return kinds.map(([title, noun, following]) => (
    <Card key={title} title={title}>
      <div className="card-body stack">
        {following ? <Following noun={noun} following={following} /> : <p className="muted">{absent}</p>}
      </div>
    </Card>
  ));
}

function Following({ noun, following }: { noun: string; following: Api["LinkFollowing"] }) {
  const { count, time_ms, problem, held } = following;
  return (
    <>
      {problem && <Notice tone="bad">{sentence(problem)}</Notice>}
      <p>
        {time_ms === null
          ? "Not brought up to date yet."
          : `${plural(count, noun)}, brought up to date ${ago(time_ms)}.`}
      </p>
      {held.length > 0 && <Causes rows={held} />}
    </>
  );
}
