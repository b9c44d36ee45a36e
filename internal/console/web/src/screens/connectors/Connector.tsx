import { useQuery } from "@tanstack/react-query";
import { useNavigate } from "@tanstack/react-router";
import { Pause, Play, RotateCw, Trash2 } from "lucide-react";
import { path } from "../../api/client";
import {
  configQuery,
  connect,
  connectorTopicsQuery,
  overallState,
  statusQuery,
  taskState,
  type ConnectorStatus,
  type Task,
} from "../../api/connect";
import { useCommand, useSession } from "../../api/session";
import { ago, count, sentence, words } from "../../lib/format";
import { Card, Facts, Notice, State } from "../../ui/basics";
import { Code } from "../../ui/Code";
import { Action, Change } from "../../ui/Dialog";
import { NameLink } from "../../ui/links";
import { Loaded } from "../../ui/Loaded";
import { Page, Tabs } from "../../ui/Page";
import { buttons, numbers, Table, texts, type Column } from "../../ui/Table";
import { ConfigForm } from "./ConfigForm";
import { Snapshots } from "./Snapshots";

export function Connector({ name }: { name: string }) {
  const query = useQuery(statusQuery(name));
  const status = query.data;
  const running = status?.connector.state === "RUNNING";
  const actions = status && (
    <>
      <Action icon={Trash2} label="Delete" dialog={<Delete name={name} />} />
      <Action
        icon={running ? Pause : Play}
        label={running ? "Pause" : "Resume"}
        dialog={<Switch name={name} verb={running ? "pause" : "resume"} />}
      />
      <Action icon={RotateCw} label="Restart" dialog={<Restart name={name} />} />
    </>
  );
  return (
    <Page
      title={name}
      parent={["Connectors", "/connectors"]}
      subtitle={status && `${words(status.type)} connector`}
      badges={status && <State state={overallState(status)} />}
      actions={actions}
    >
      <Loaded query={query}>
        {(data) => <Tabs tabs={{ Status: <Tasks status={data} />, Config: <Settings name={name} /> }} />}
      </Loaded>
    </Page>
  );
}

function Tasks({ status: { name, connector, tasks, warnings } }: { status: ConnectorStatus }) {
  const snapshots = tasks[0]?.progress?.snapshots;
  const columns: Column<Task>[] = [
    { title: "Task", width: 90, cell: (t) => `Task ${t.id}` },
    { title: "State", width: 140, cell: (t) => <State state={taskState(t)} /> },
    texts("Worker", (t) => t.worker_id),
    numbers("Records", 120, (t) => t.progress?.records, count),
    numbers("Failed records", 130, (t) => t.progress?.failed_records, count),
    numbers("Last progress", 130, (t) => t.progress?.last_progress, ago),
    buttons(1, (t) => (
      <Action
        kind="quiet"
        icon={RotateCw}
        label={`Restart task ${t.id}`}
        dialog={<Restart name={name} task={t.id} />}
      />
    )),
  ];
  return (
    <>
      {warnings?.map((warning) => (
        <Notice key={warning} tone="warn">
          {sentence(warning)}
        </Notice>
      ))}
      {connector.trace && <Trace title="The connector has failed" trace={connector.trace} />}
      {tasks.map((task) => (
        <Trouble key={task.id} task={task} />
      ))}
      {tasks.map(
        ({ id, progress }) =>
          progress?.notice && (
            <Notice key={id} tone="warn" title={`Task ${id} went on ${ago(progress.notice_at)} after this`}>
              {sentence(progress.notice)}
              {progress.earlier_notices?.map(({ text, at }, i) => (
                <p key={i}>
                  Earlier, {ago(at)}: {text}
                </p>
              ))}
            </Notice>
          ),
      )}
      <Card title="Tasks">
        <Table
          label="Tasks"
          columns={columns}
          rows={tasks}
          rowKey={(t) => t.id}
          empty={<p className="card-body muted">It has no tasks.</p>}
        />
      </Card>
      {snapshots && <Snapshots name={name} snapshots={snapshots} />}
      <Card title="Topics">
        <Loaded bare query={useQuery(connectorTopicsQuery(name))}>
          {(topics) => (
            <div className="card-body row wrap">
              {topics.length > 0 ? (
                topics.map((topic) => <NameLink key={topic} kind="topics" name={topic} />)
              ) : (
                <span className="muted">It has not used a topic yet.</span>
              )}
            </div>
          )}
        </Loaded>
      </Card>
    </>
  );
}

function Trace({ title, trace }: { title: string; trace: string }) {
  return (
    <Notice tone="bad" title={title}>
      <Code label={title} text={trace} />
    </Notice>
  );
}

function Trouble({ task: { id, trace, progress } }: { task: Task }) {
  if (trace) return <Trace title={`Task ${id} has failed`} trace={trace} />;
  if (progress?.waiting)
    return (
      <Notice tone="warn" title={`Task ${id} is waiting`}>
        {sentence(progress.waiting)}
      </Notice>
    );
  return (
    progress?.last_failure && (
      <Notice tone="neutral" title={`Task ${id} last failed ${ago(progress.last_failure_at)}`}>
        {sentence(progress.last_failure)}
      </Notice>
    )
  );
}

function Settings({ name }: { name: string }) {
  const { read_only } = useSession();
  return (
    <Loaded query={useQuery(configQuery(name))}>
      {(config) =>
        read_only ? (
          <Card>
            <div className="card-body">
              <Facts facts={Object.entries(config)} />
            </div>
          </Card>
        ) : (
          <ConfigForm plugin={config["connector.class"] ?? ""} existing={{ ...config, name }} />
        )
      }
    </Loaded>
  );
}

function Switch({ name, verb }: { name: string; verb: "pause" | "resume" }) {
  const command = useCommand();
  const run = async () => {
    await connect("PUT", path`/connectors/${name}/${verb}`);
    return `${sentence(verb)}d ${name}`;
  };
  return (
    <Change
      title={`${sentence(verb)} ${name}?`}
      verb={sentence(verb)}
      run={run}
      command={command(`connect ${verb}`, [name])}
    />
  );
}

function Restart({ name, task }: { name: string; task?: number }) {
  const command = useCommand();
  const what = task === undefined ? name : `task ${task} of ${name}`;
  const run = async () => {
    await connect(
      "POST",
      task === undefined
        ? path`/connectors/${name}/restart?includeTasks=true`
        : path`/connectors/${name}/tasks/${task}/restart`,
    );
    return `Restarting ${what}`;
  };
  return (
    <Change
      title={`Restart ${what}?`}
      verb="Restart"
      run={run}
      command={command("connect restart", [name], [["--task", task]])}
    >
      <p>It goes on from its committed offsets.</p>
    </Change>
  );
}

function Delete({ name }: { name: string }) {
  const command = useCommand();
  const navigate = useNavigate();
  const run = async () => {
    await connect("DELETE", path`/connectors/${name}`);
    await navigate({ to: "/connectors" });
    return `Deleted connector ${name}`;
  };
  return (
    <Change title={`Delete connector ${name}?`} verb="Delete" danger run={run} command={command("connect rm", [name])}>
      <p>Its config is deleted. Its offsets stay for a later connector of the same name.</p>
    </Change>
  );
}
