import { useQuery } from "@tanstack/react-query";
import { ArrowLeftRight } from "lucide-react";
import type { Api } from "../../api/client";
import { transactionsQuery } from "../../api/queries";
import { useCommand } from "../../api/session";
import { ago, count, milliseconds } from "../../lib/format";
import { Badge, Card, Empty, Notice, State, Warnings } from "../../ui/basics";
import { Command } from "../../ui/Code";
import { links } from "../../ui/links";
import { Loaded } from "../../ui/Loaded";
import { Page } from "../../ui/Page";
import { numbers, Table, texts, type Column } from "../../ui/Table";

const producerColumns: Column<Api["Txn"]>[] = [
  texts("Transactional id", (t) => t.transactional_id),
  { title: "State", width: 170, sort: (t) => t.state, cell: (t) => <State state={t.state} /> },
  numbers("Producer", 100, (t) => t.producer_id, String),
  numbers("Epoch", 80, (t) => t.producer_epoch, String),
  numbers("Partitions", 100, (t) => t.partitions.length, count),
  numbers("Began", 120, (t) => t.start_timestamp_ms, ago),
  numbers("Timeout", 100, (t) => t.timeout_ms, milliseconds),
];

const openColumns: Column<Api["OpenTransaction"]>[] = [
  links("Topic", "topics", (t) => t.topic),
  numbers("Partition", 90, (t) => t.partition, String),
  {
    title: "Transactional id",
    cell: (t) =>
      t.hanging ? (
        <Badge dot tone="bad">
          Hanging
        </Badge>
      ) : (
        (t.transactional_id ?? "–")
      ),
  },
  numbers("Producer", 100, (t) => t.producer_id, String),
  numbers("First offset", 120, (t) => t.start_offset, count),
  numbers("Last write", 120, (t) => t.last_timestamp_ms, ago),
];

export function Transactions() {
  const empty = (title: string) => (
    <Empty
      icon={ArrowLeftRight}
      title={title}
      text="Producers with a transactional id appear here, such as Streams applications that process exactly once."
    />
  );
  return (
    <Page title="Transactions">
      <Loaded query={useQuery(transactionsQuery)}>
        {({ transactions, open, warnings }) => (
          <>
            <Warnings warnings={warnings} />
            <Hanging transaction={open.find((t) => t.hanging)} />
            <Card>
              <Table
                label="Transactional ids"
                columns={producerColumns}
                rows={transactions}
                rowKey={(t) => t.transactional_id}
                empty={empty(warnings.length > 0 ? "No transactions could be read" : "No transactions")}
              />
            </Card>
            {open.length > 0 && (
              <Card
                title="Open in partitions"
                actions={<span className="muted">Consumers of committed records wait at the first offset</span>}
              >
                <Table
                  label="Open transactions"
                  columns={openColumns}
                  rows={open}
                  rowKey={(t) => `${t.topic}:${t.partition}:${t.producer_id}`}
                />
              </Card>
            )}
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Hanging({ transaction: t }: { transaction?: Api["OpenTransaction"] }) {
  const command = useCommand();
  if (!t) return null;
  return (
    <Notice tone="bad" title={`No coordinator will end a transaction in partition ${t.partition} of ${t.topic}`}>
      <Command
        text={command(
          "txn abort",
          [t.topic],
          [
            ["--partition", t.partition],
            ["--start-offset", t.start_offset],
          ],
        )}
      />
    </Notice>
  );
}
