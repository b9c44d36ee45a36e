package api

import (
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// LinkLag is embedded in a link, and in each of its topics and partitions.
type LinkLag struct {
	LagRecords *int64   `json:"lag_records" doc:"The offsets that are not copied, as of the last contact with the source."`
	LagSeconds *float64 `json:"lag_seconds" doc:"The time since the copy last had all that the source had."`
}

func linkLagOf(lag linkapi.Lag) LinkLag {
	out := LinkLag{LagRecords: unlessNegative(lag.LagRecords)}
	if lag.LagMs >= 0 {
		out.LagSeconds = new(float64(lag.LagMs) / 1000)
	}
	return out
}

func unlessNegative(n int64) *int64 {
	if n < 0 {
		return nil
	}
	return &n
}

type linkSummary struct {
	Name        string         `json:"name"`
	State       string         `json:"state" enum:"active,paused,ended"`
	Source      []string       `json:"source" doc:"Bootstrap addresses."`
	Problem     string         `json:"problem" doc:"Why the source's topics cannot be read now, or empty."`
	TopicStates map[string]int `json:"topic_states" doc:"The number of topics in each state that occurs."`
	Problems    int            `json:"problems" doc:"Counts the topics with a problem, those that are skipped without a loop, and what else does not follow."`
	LinkLag
}

func summarizeLink(s linkapi.Status) linkSummary {
	out := linkSummary{
		Name:        s.Name,
		State:       string(s.State),
		Source:      orEmpty(s.Spec.Source),
		Problem:     s.Problem,
		TopicStates: make(map[string]int),
		LinkLag:     linkLagOf(s.Lag),
	}
	countIf := func(problem bool) {
		if problem {
			out.Problems++
		}
	}
	for _, t := range s.Topics {
		out.TopicStates[string(t.State)]++
		countIf(t.Problem != "")
	}
	for _, t := range s.Skipped {
		countIf(!t.Loop)
	}
	for _, f := range []*linkapi.Following{s.Groups, s.ACLs, s.Schemas} {
		if f == nil {
			continue
		}
		countIf(f.Problem != "")
		for _, h := range f.Held {
			countIf(!h.Expected)
		}
	}
	return out
}

type linkDetail struct {
	Summary       linkSummary            `json:"summary"`
	SourceCluster string                 `json:"source_cluster" doc:"The source's cluster id."`
	Security      string                 `json:"security" doc:"The protocol and the mechanism of the link's login."`
	Definition    linkapi.Spec           `json:"definition" doc:"What the link copies. It has no secrets."`
	Topics        []linkedTopic          `json:"topics" doc:"Sorted by name."`
	Skipped       []linkapi.SkippedTopic `json:"skipped" doc:"The topics that the link selects but does not copy. A loop is normal for links in both directions."`

	Groups  *linkFollowing `json:"groups" doc:"Null if they are left out, or the link has ended."`
	ACLs    *linkFollowing `json:"acls" doc:"As groups."`
	Schemas *linkFollowing `json:"schemas" doc:"As groups."`
}

func describeLink(s linkapi.Status) *linkDetail {
	return &linkDetail{
		Summary:       summarizeLink(s),
		SourceCluster: s.SourceCluster,
		Security:      s.Security,
		Definition:    s.Spec,
		Topics:        convertAll(s.Topics, describeLinkedTopic),
		Skipped:       orEmpty(s.Skipped),
		Groups:        describeFollowing(s.Groups),
		ACLs:          describeFollowing(s.ACLs),
		Schemas:       describeFollowing(s.Schemas),
	}
}

type linkedTopic struct {
	Name       string   `json:"name"`
	SourceName string   `json:"source_name"`
	Partitions int      `json:"partitions"`
	State      string   `json:"state" enum:"copying,failing,paused,stopped,promoting,failing-over,reversing,promoted,failed-over" doc:"Only the last two are writable. A failing topic goes on by itself, and a stopped one needs an operator."`
	Problem    string   `json:"problem" doc:"The cause of its state, or what the source has besides a writable topic; else empty."`
	Notes      []string `json:"notes" doc:"The configs that do not follow."`
	LinkLag
}

func describeLinkedTopic(t linkapi.TopicStatus) linkedTopic {
	return linkedTopic{
		Name:       t.Name,
		SourceName: t.SourceName,
		Partitions: t.PartitionCount,
		State:      string(t.State),
		Problem:    t.Problem,
		Notes:      orEmpty(t.Notes),
		LinkLag:    linkLagOf(t.Lag),
	}
}

type linkedPartition struct {
	Partition       int32  `json:"partition"`
	EndOffset       *int64 `json:"end_offset" doc:"The high watermark of the copy."`
	SourceEndOffset *int64 `json:"source_end_offset" doc:"As of the last contact."`
	Problem         string `json:"problem"`
	LinkLag
}

func describeLinkedPartition(p linkapi.PartitionStatus) linkedPartition {
	return linkedPartition{
		Partition:       p.Partition,
		EndOffset:       unlessNegative(p.End),
		SourceEndOffset: unlessNegative(p.SourceEnd),
		Problem:         p.Problem,
		LinkLag:         linkLagOf(p.Lag),
	}
}

type linkFollowing struct {
	Count   int            `json:"count" doc:"Of the groups, ACLs or subjects that follow."`
	TimeMs  *int64         `json:"time_ms" doc:"When they were last brought up to date."`
	Problem string         `json:"problem" doc:"Why the last attempt has failed, or empty."`
	Held    []linkapi.Held `json:"held" doc:"What does not follow. Nothing is wrong with what is expected, such as a group that has moved here."`
}

func describeFollowing(f *linkapi.Following) *linkFollowing {
	if f == nil {
		return nil
	}
	out := &linkFollowing{Count: f.Count, Problem: f.Problem, Held: orEmpty(f.Held)}
	if !f.Time.IsZero() {
		out.TimeMs = new(f.Time.UnixMilli())
	}
	return out
}

// convertAll never returns nil, so that JSON has [] and not null.
func convertAll[From, To any](list []From, convert func(From) To) []To {
	out := make([]To, len(list))
	for i, element := range list {
		out[i] = convert(element)
	}
	return out
}
