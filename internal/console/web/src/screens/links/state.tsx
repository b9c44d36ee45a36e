import type { Api } from "../../api/client";
import { count, duration, sentence } from "../../lib/format";
import { Badge, type Tone } from "../../ui/basics";
import type { Column } from "../../ui/Table";

export type Summary = Api["LinkSummary"];
export type LinkedTopic = Api["LinkedTopic"];
type Lag = Pick<LinkedTopic, "lag_records" | "lag_seconds">;

const topicTones: Record<LinkedTopic["state"], Tone> = {
  copying: "good",
  failing: "bad",
  stopped: "bad",
  paused: "warn",
  promoting: "violet",
  "failing-over": "violet",
  reversing: "violet",
  promoted: "neutral",
  "failed-over": "neutral",
};

export function TopicState({ state }: Pick<LinkedTopic, "state">) {
  return (
    <Badge dot tone={topicTones[state]}>
      {sentence(state.replace("-", " "))}
    </Badge>
  );
}

export function LinkState({ link }: { link: Summary }) {
  const tones: Record<Summary["state"], Tone> = { active: "good", paused: "warn", ended: "neutral" };
  return (
    <Badge dot tone={link.problem ? "bad" : tones[link.state]}>
      {link.problem ? "Failing" : sentence(link.state)}
    </Badge>
  );
}

export function writable(state: string): boolean {
  return state === "promoted" || state === "failed-over";
}

/** What a lag is worth: that in records is only as recent as the last contact, and a writable topic has none. */
export type Contact = "live" | "lost" | "none";

export function topicContact(state: string): Contact {
  if (writable(state)) return "none";
  return state === "copying" ? "live" : "lost";
}

export function linkContact({ problem, topic_states }: Summary): Contact {
  const contacts = Object.keys(topic_states).map(topicContact);
  if (contacts.every((contact) => contact === "none")) return "none";
  return problem || contacts.includes("lost") ? "lost" : "live";
}

export function lagRecords({ lag_records }: Lag, contact: Contact): string {
  if (contact === "none") return "–";
  if (contact === "live" && lag_records !== null) return count(lag_records);
  return lag_records ? `at least ${count(lag_records)}` : "unknown";
}

export function lagTime({ lag_seconds }: Lag, contact: Contact): string {
  if (contact === "none") return "–";
  return lag_seconds === null ? "unknown" : duration(lag_seconds);
}

/** An unknown lag sorts as the largest. */
export function lagColumns<Row extends Lag>(contact: (row: Row) => Contact): Column<Row>[] {
  return [
    {
      title: "Lag in records",
      width: 150,
      end: true,
      sort: (row) => row.lag_records ?? Number.MAX_VALUE,
      cell: (row) => lagRecords(row, contact(row)),
    },
    {
      title: "Lag in time",
      width: 130,
      end: true,
      sort: (row) => row.lag_seconds ?? Number.MAX_VALUE,
      cell: (row) => lagTime(row, contact(row)),
    },
  ];
}

/** As in "3 copying, 1 paused". */
export function topicCounts({ topic_states }: Summary): string {
  return Object.entries(topic_states)
    .map(([state, n]) => `${count(n)} ${state.replace("-", " ")}`)
    .join(", ");
}
