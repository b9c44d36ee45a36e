import { ChevronsUpDown, Server } from "lucide-react";
import type { Session } from "../api/session";
import { baseOf } from "../lib/cluster";

/** Names the page's cluster, and links to the others. A console for one cluster has none. */
export function Clusters({ session: { cluster, clusters } }: { session: Session }) {
  if (!clusters) return null;
  return (
    <details className="clusters">
      <summary className="button" aria-label={`Cluster ${cluster}`}>
        <Server />
        <span className="grow">{cluster}</span>
        <ChevronsUpDown />
      </summary>
      <ul aria-label="Clusters">
        {clusters.map((name) => (
          <li key={name}>
            <a href={`${baseOf(name)}/`} aria-current={name === cluster}>
              {name}
            </a>
          </li>
        ))}
      </ul>
    </details>
  );
}
