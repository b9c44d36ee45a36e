import { Link } from "@tanstack/react-router";
import type { Api } from "../../api/client";
import { Notice } from "../../ui/basics";
import { to } from "../../ui/links";

/** Says on a topic's own page that a link copies it. */
export function ReadOnlyCopy({ topic: { name, link } }: { topic: Api["TopicDetail"] }) {
  if (!link) return null;
  return (
    <Notice tone="accent" title="This topic is read-only">
      It is a copy of {link.source_name} on another cluster, and becomes writable when it is promoted.
      <div>
        <Link {...to("links", link.name, { topic: name })}>Open link {link.name}</Link>
      </div>
    </Notice>
  );
}
