import { useQuery } from "@tanstack/react-query";
import { Link } from "@tanstack/react-router";
import { Cable, Plus } from "lucide-react";
import { connectorsQuery, overallState, shortClass, type ConnectorStatus } from "../../api/connect";
import { useSession } from "../../api/session";
import { count, sum, words } from "../../lib/format";
import { Card, Empty, State } from "../../ui/basics";
import { links } from "../../ui/links";
import { Loaded } from "../../ui/Loaded";
import { Page } from "../../ui/Page";
import { numbers, Table, texts, type Column } from "../../ui/Table";

type Row = ConnectorStatus & { plugin: string };

const columns: Column<Row>[] = [
  links("Connector", "connectors", (c) => c.name),
  { title: "State", width: 140, sort: overallState, cell: (c) => <State state={overallState(c)} /> },
  texts("Type", (c) => words(c.type), 100),
  texts("Plugin", (c) => shortClass(c.plugin)),
  {
    title: "Tasks running",
    width: 130,
    end: true,
    cell: (c) => `${c.tasks.filter((t) => t.state === "RUNNING").length} of ${c.tasks.length}`,
  },
  numbers("Records", 130, (c) => sum(c.tasks.map((t) => t.progress?.records)), count),
];

export function Connectors() {
  const { connect, read_only } = useSession();
  const { isSuccess: listed } = useQuery({ ...connectorsQuery, enabled: connect });
  const create = listed && !read_only && (
    <Link to="/new-connector" className="button primary">
      <Plus />
      Create connector
    </Link>
  );
  return (
    <Page title="Connectors" actions={create}>
      {connect ? (
        <List />
      ) : (
        <Card>
          <Empty
            icon={Cable}
            tone="neutral"
            title="No Connect worker is configured"
            text="Set console.connect.url on the broker, or start moldau console with --connect-url."
          />
        </Card>
      )}
    </Page>
  );
}

function List() {
  const empty = (
    <Empty
      icon={Cable}
      title="No connectors"
      text="A connector copies data between topics and another system, such as PostgreSQL, S3 or OpenSearch."
    />
  );
  return (
    <Loaded query={useQuery(connectorsQuery)}>
      {(byName) => {
        const rows = Object.values(byName).flatMap(({ status, info }) =>
          status ? [{ ...status, plugin: info?.config["connector.class"] ?? "" }] : [],
        );
        return (
          <Card>
            <Table
              label="Connectors"
              columns={columns}
              rows={rows.toSorted((a, b) => a.name.localeCompare(b.name))}
              rowKey={(c) => c.name}
              empty={empty}
            />
          </Card>
        );
      }}
    </Loaded>
  );
}
