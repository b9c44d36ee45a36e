import { useQuery } from "@tanstack/react-query";
import { EyeOff } from "lucide-react";
import { api, body, type Api } from "../../api/client";
import { Card, Empty, Facts, Notice, Warnings } from "../../ui/basics";
import { Loaded } from "../../ui/Loaded";

function Rule({ rule }: { rule: Api["MaskingRule"] }) {
  const facts: [string, string][] = [
    ["Topics", rule.topics.join(", ")],
    ["Masks", rule.masks.join(", ")],
    ["For", rule.for.join(", ") || "Everyone"],
    ["Except", rule.except.join(", ") || "Nobody"],
  ];
  return (
    <Card title={rule.where}>
      <div className="card-body">
        <Facts facts={facts} />
      </div>
    </Card>
  );
}

export function Masking() {
  // It is not polled, because the check reads records.
  const query = useQuery({
    queryKey: ["masking"],
    queryFn: ({ signal }) => body(api.GET("/masking", { signal })),
    refetchOnWindowFocus: false,
  });
  return (
    <Loaded bare query={query}>
      {({ rules, findings, warnings }) => (
        <>
          <Warnings warnings={warnings} />
          {findings.map((finding, i) => (
            <Notice key={i} tone="warn">
              {finding}
            </Notice>
          ))}
          {rules.map((rule, i) => (
            <Rule key={i} rule={rule} />
          ))}
          {rules.length === 0 && (
            <Card>
              <Empty icon={EyeOff} tone="neutral" title="Nothing is masked" text="All rules are for other clusters." />
            </Card>
          )}
        </>
      )}
    </Loaded>
  );
}
