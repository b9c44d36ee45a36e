import { useQuery } from "@tanstack/react-query";
import { Link2, Link2Off } from "lucide-react";
import { linksQuery } from "../../api/queries";
import { useCommand } from "../../api/session";
import { plural } from "../../lib/format";
import { Badge, Card, Empty } from "../../ui/basics";
import { Command } from "../../ui/Code";
import { links } from "../../ui/links";
import { Loaded } from "../../ui/Loaded";
import { Page } from "../../ui/Page";
import { Table, texts, type Column } from "../../ui/Table";
import { lagColumns, linkContact, LinkState, topicCounts, type Summary } from "./state";

const columns: Column<Summary>[] = [
  links("Link", "links", (l) => l.name),
  {
    title: "State",
    width: 220,
    sort: (l) => l.state,
    cell: (l) => (
      <div className="row">
        <LinkState link={l} />
        {l.problems > 0 && <Badge tone="bad">{plural(l.problems, "problem")}</Badge>}
      </div>
    ),
  },
  texts("Source", (l) => l.source.join(", ")),
  texts("Topics", topicCounts),
  ...lagColumns(linkContact),
];

export function Links() {
  const command = useCommand();
  const create = (
    <Command
      text={command(
        "link create",
        ["NAME"],
        [
          ["--source", "HOST:PORT"],
          ["--topics", ".*"],
        ],
      )}
    />
  );
  const empty = (
    <Empty
      icon={Link2}
      title="No links"
      text="A link copies the topics of any Kafka cluster to this one, at the same offsets and with the positions of their groups. Use it to move here, or to keep a standby site."
    >
      {create}
    </Empty>
  );
  const unsupported = (
    <Empty
      icon={Link2Off}
      tone="neutral"
      title="This cluster cannot have links"
      text="It runs Apache Kafka or an earlier Moldau. It can be the source of a link, which shows in the console of the cluster that receives the copy."
    />
  );
  return (
    <Page title="Links">
      <Loaded query={useQuery(linksQuery)}>
        {(list) => (
          <>
            <Card>
              <Table
                label="Links"
                columns={columns}
                rows={list.links}
                rowKey={(l) => l.name}
                empty={list.supported ? empty : unsupported}
              />
            </Card>
            {list.links.length > 0 && (
              <Card title="Create another link">
                <div className="card-body">{create}</div>
              </Card>
            )}
          </>
        )}
      </Loaded>
    </Page>
  );
}
