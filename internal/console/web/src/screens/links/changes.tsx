import { api, body } from "../../api/client";
import { useCommand, useSession } from "../../api/session";
import { moldau } from "../../lib/shell";
import { Card } from "../../ui/basics";
import { Command } from "../../ui/Code";
import { Change } from "../../ui/Dialog";

interface Target {
  link: string;
  /** Without it, the change is of the whole link. */
  topic?: string;
}

function useLinkChange(op: "pause" | "resume", { link, topic }: Target) {
  const command = useCommand();
  const what = topic === undefined ? `link ${link}` : `topic ${topic}`;
  const request = { params: { path: { link } }, body: topic === undefined ? {} : { topics: [topic] } };
  return {
    what,
    // The command takes patterns, and a dot is the only special character that a topic's name can have.
    command: command(`link ${op}`, [link], [["--topics", topic?.replaceAll(".", "\\.")]]),
    run: async () => {
      await body(api.POST(`/links/{link}/${op}`, request));
      return `${op === "pause" ? "Paused" : "Resumed"} ${what}`;
    },
  };
}

export function PauseLink(target: Target) {
  const { what, ...change } = useLinkChange("pause", target);
  return (
    <Change title={`Pause ${what}?`} verb="Pause" {...change}>
      <p>
        The copy stays readable and read-only. It can continue only while the source still has the records that follow
        its end.
      </p>
    </Change>
  );
}

export function ResumeLink(target: Target) {
  const { what, ...change } = useLinkChange("resume", target);
  return (
    <Change title={`Resume ${what}?`} verb="Resume" {...change}>
      <p>
        {target.topic === undefined && "This resumes all its topics, also those that were paused one by one. "}A topic
        that has stopped stops again if the cause is still there.
      </p>
    </Change>
  );
}

/** These commands wait, and print reports that must be read, so the console only spells them. */
export function SwitchOver({ link }: { link: string }) {
  const command = useCommand();
  const reverse = moldau(
    "link reverse",
    [link],
    [
      ["--source", useSession().brokers ?? "THIS-CLUSTER"],
      ["-b", "FORMER-SOURCE"],
    ],
  );
  return (
    <>
      <Step title="Promote" command={command("link promote", [link])}>
        For a planned move. It waits until everything is copied and the producers have left the source, and then makes
        the topics writable here.
      </Step>
      <Step title="Fail over" command={command("link failover", [link])}>
        If the source is gone. It aborts the open transactions, makes the topics writable here, and reports what may be
        missing.
      </Step>
      <Step title="Reverse" command={reverse}>
        Afterwards, if the source is Moldau. It makes the former source follow this cluster, and saves the records that
        only it has. Replace FORMER-SOURCE with the address of one of its brokers.
      </Step>
    </>
  );
}

function Step({ title, command, children }: { title: string; command: string; children: string }) {
  return (
    <Card title={title}>
      <div className="card-body stack">
        <p className="muted">{children}</p>
        <Command text={command} />
      </div>
    </Card>
  );
}
