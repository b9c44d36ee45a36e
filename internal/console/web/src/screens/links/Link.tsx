import { useQuery } from "@tanstack/react-query";
import { Pause, Play } from "lucide-react";
import type { Api } from "../../api/client";
import { clusterQuery, linkQuery } from "../../api/queries";
import { count, sentence } from "../../lib/format";
import { Notice, Stats, type Stat } from "../../ui/basics";
import { Action } from "../../ui/Dialog";
import { Loaded } from "../../ui/Loaded";
import { Page, Tabs } from "../../ui/Page";
import { PauseLink, ResumeLink, SwitchOver } from "./changes";
import { Definition } from "./Definition";
import { Followers } from "./Followers";
import { LinkedTopics } from "./LinkedTopics";
import { lagRecords, lagTime, linkContact, LinkState, topicCounts } from "./state";

export function LinkPage({ name }: { name: string }) {
  const query = useQuery(linkQuery(name));
  const rights = useQuery(clusterQuery).data?.rights;
  const link = query.data?.summary;
  const resumable = link && (link.state === "paused" || link.topic_states.paused || link.topic_states.stopped);
  const actions = link && link.state !== "ended" && (
    <>
      {link.state === "active" && (
        <Action icon={Pause} label="Pause" needs={["ALTER", rights]} dialog={<PauseLink link={name} />} />
      )}
      {resumable && <Action icon={Play} label="Resume" needs={["ALTER", rights]} dialog={<ResumeLink link={name} />} />}
    </>
  );
  return (
    <Page
      title={name}
      parent={["Links", "/links"]}
      badges={link && <LinkState link={link} />}
      subtitle={link && `From ${link.source.join(", ")}`}
      actions={actions}
    >
      <Loaded query={query}>
        {(detail) => (
          <>
            {detail.summary.problem && (
              <Notice tone="bad" title="The link cannot read its source">
                {sentence(detail.summary.problem)}
              </Notice>
            )}
            <Stats stats={figures(detail)} />
            <Tabs
              tabs={{
                Topics: <LinkedTopics link={detail} rights={rights} />,
                "Groups and more": <Followers link={detail} />,
                Definition: <Definition link={detail} />,
                "Switch over": <SwitchOver link={name} />,
              }}
            />
          </>
        )}
      </Loaded>
    </Page>
  );
}

function figures({ summary, topics }: Api["LinkDetail"]): Stat[] {
  const contact = linkContact(summary);
  return [
    { label: "Topics", value: count(topics.length), note: topics.length > 0 ? `(${topicCounts(summary)})` : undefined },
    { label: "Lag in records", value: lagRecords(summary, contact) },
    { label: "Lag in time", value: lagTime(summary, contact) },
    { label: "Problems", value: count(summary.problems), tone: summary.problems > 0 && "bad" },
  ];
}
