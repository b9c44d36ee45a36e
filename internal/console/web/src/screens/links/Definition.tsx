import type { Api } from "../../api/client";
import { bytes } from "../../lib/format";
import { Card, Facts } from "../../ui/basics";

function selection({ include = [], exclude = [] }: Api["Filter"]) {
  if (include.length === 0) return "None";
  const except = exclude.length > 0 && (
    <>
      {" "}
      except <code>{exclude.join("  ")}</code>
    </>
  );
  return (
    <>
      <code>{include.join("  ")}</code>
      {except}
    </>
  );
}

export function Definition({ link: { definition: d, source_cluster, security } }: { link: Api["LinkDetail"] }) {
  const overrides = Object.entries(d.topic_configs ?? {}).map(([name, value]) => `${name}=${value}`);
  return (
    <Card>
      <div className="card-body">
        <Facts
          facts={[
            ["Source", d.source.join(", ")],
            ["Source cluster id", source_cluster],
            ["Security", security],
            ["Topics", selection(d.topics)],
            ["Prefix added", d.prefix ?? "None"],
            ["Prefix removed", d.source_prefix ?? "None"],
            ["Replicas", d.replicas ?? "As on the source"],
            ["Configs", selection(d.configs)],
            ["Configs set here", overrides.join(", ") || "None"],
            ["Retention", d.own_retention ? "By the configs here" : "Follows the source"],
            ["Groups", selection(d.groups)],
            ["ACLs of principals", selection(d.acls)],
            ["Schemas of subjects", d.source_registry ? selection(d.subjects) : "None"],
            ["Schema registries", d.source_registry ? `${d.source_registry} to ${d.target_registry}` : "None"],
            ["Throttle", d.bytes_per_second ? `${bytes(d.bytes_per_second)}/s` : "None"],
            ["Connections", `Up to ${d.connections} between two brokers`],
          ]}
        />
      </div>
    </Card>
  );
}
