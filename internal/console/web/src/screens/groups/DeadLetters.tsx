import { useQuery } from "@tanstack/react-query";
import { Link } from "@tanstack/react-router";
import { Funnel, MailCheck, MailX, Redo2 } from "lucide-react";
import { useState } from "react";
import { api, body, type Api } from "../../api/client";
import { lettersQuery } from "../../api/queries";
import { useCommand } from "../../api/session";
import { count, plural, sentence, timestamp } from "../../lib/format";
import { useAddress } from "../../lib/search";
import { Badge, Card, Empty, Facts, Notice, Warnings } from "../../ui/basics";
import { Command } from "../../ui/Code";
import { Checkbox } from "../../ui/controls";
import { Action, Change } from "../../ui/Dialog";
import { to } from "../../ui/links";
import { Loaded } from "../../ui/Loaded";
import { numbers, Table, texts, type Column } from "../../ui/Table";

export function DeadLetters({ queue }: { queue: Api["QueueDetail"] }) {
  const command = useCommand();
  if (queue.dead_letter_topic) return <Letters queue={queue.name} />;
  return (
    <Card>
      <Empty
        icon={MailX}
        tone="neutral"
        title="No dead-letter topic"
        text="Records that fail for good are dropped. Name a topic to keep them."
      >
        <Command text={command("queue config", [queue.name, "errors.deadletterqueue.topic.name=TOPIC"])} />
      </Empty>
    </Card>
  );
}

function columns(topic: string): Column<Api["DeadLetter"]>[] {
  return [
    {
      title: "Time",
      width: 170,
      sort: (l) => l.timestamp_ms,
      cell: (l) => (
        <Link {...to("topics", topic, { record: `${l.partition}:${l.offset}` })}>
          {timestamp(l.timestamp_ms).slice(0, 19)}
        </Link>
      ),
    },
    texts("From", (l) => `${l.source_topic}:${l.source_partition ?? "?"} at ${l.source_offset ?? "?"}`, 200),
    numbers("Deliveries", 100, (l) => l.deliveries, count),
    texts("Reason", (l) => l.reason),
    {
      title: "Value",
      cell: (l) => (
        <>
          {l.masked && <Badge tone="violet">Masked</Badge>} <code>{l.value ?? "null"}</code>
        </>
      ),
    },
  ];
}

function Letters({ queue }: { queue: string }) {
  const [{ filter = "", redriven }, change] = useAddress();
  const [expression, setExpression] = useState(filter);
  const query = useQuery(lettersQuery(queue, filter || undefined, Boolean(redriven)));
  const empty = (
    <Empty
      icon={MailCheck}
      tone="good"
      title="No dead letters"
      text={filter ? "None matches the filter." : "No record is waiting to be tried again."}
    />
  );
  return (
    <Card>
      <header>
        <form
          className="search grow"
          onSubmit={(event) => {
            event.preventDefault();
            change({ filter: expression.trim() });
          }}
        >
          <Funnel />
          <input
            className="input mono"
            aria-label="Filter"
            spellCheck={false}
            placeholder="Text, or an expression"
            value={expression}
            onChange={(e) => setExpression(e.target.value)}
          />
        </form>
        <Checkbox
          label="Include redriven"
          checked={Boolean(redriven)}
          onChange={(on) => change({ redriven: on ? "1" : "" })}
        />
        <Action kind="primary" icon={Redo2} label="Redrive" dialog={<Redrive queue={queue} filter={filter} />} />
      </header>
      <Loaded bare query={query}>
        {({ letters, dead_letter_topic, more, warnings }) => (
          <>
            <Warnings warnings={warnings} />
            <Table
              label="Dead letters"
              columns={columns(dead_letter_topic)}
              rows={letters}
              rowKey={(l) => `${l.partition}:${l.offset}`}
              empty={more ? undefined : empty}
            />
            {more && (
              <footer className="row muted">
                These are the first {plural(letters.length, "letter")}; there are more.
              </footer>
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}

function total({ topics }: Api["RedriveResult"]): number {
  return Object.values(topics).reduce((a, b) => a + b, 0);
}

function Redrive({ queue, filter }: { queue: string; filter: string }) {
  const command = useCommand();
  const redrive = (dry_run: boolean) =>
    body(
      api.POST("/queues/{queue}/redrive", {
        params: { path: { queue } },
        body: { filter: filter || undefined, dry_run },
      }),
    );
  const { data: plan, error } = useQuery({
    queryKey: ["redrive", queue, filter],
    queryFn: () => redrive(true),
    gcTime: 0,
  });
  const run = async () => {
    const result = await redrive(false);
    const done = `Redrove ${plural(total(result), "letter")}`;
    if (result.refused > 0) throw new Error(`${done}, but not ${count(result.refused)}: ${result.refusals.join("; ")}`);
    return result.more ? `${done}; there are more` : done;
  };
  return (
    <Change
      title="Redrive dead letters"
      verb="Redrive"
      disabled={!plan || total(plan) === 0}
      run={run}
      command={command(
        "dlq redrive",
        [queue],
        [
          ["--where", filter],
          ["--yes", true],
        ],
      )}
    >
      <p>
        {filter ? "The letters that match the filter" : "All letters"} are appended to the partitions that they came
        from, unless they have been before. Every reader of those topics gets them again.
      </p>
      {error && <Notice tone="bad">{sentence(error.message)}</Notice>}
      {plan && <Facts facts={Object.entries(plan.topics).map(([topic, n]) => [topic, plural(n, "letter")])} />}
      {plan && total(plan) === 0 && <Notice tone="neutral">There is nothing to redrive.</Notice>}
      <Warnings warnings={plan && [...plan.warnings, ...plan.refusals]} />
    </Change>
  );
}
