package group

import (
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// States returns the states that a Summary may have.
func States() []string {
	return []string{
		string(stateEmpty), string(statePreparingRebalance), string(stateCompletingRebalance),
		string(stateAssigning), string(stateReconciling), string(stateStable), string(stateNotReady),
	}
}

// Summary describes a group of any kind for monitoring. It shares nothing that may change.
type Summary struct {
	Name    string
	State   string
	Members int
	Epoch   int32 // the generation of a classic group
	Commits []Commit
	Queue   bool // it is a share group, whose offsets are not among Commits
}

// Commit is a committed offset of a partition that exists, or offset 0 of an added one in which the group has none yet.
type Commit struct {
	Topic     string
	Partition int32
	Offset    ids.Offset
	Gaps      string // as wire.EncodeGaps has them
}

// AppendSummaries appends a summary of each group, in no order.
func (s *Shard) AppendSummaries(dst []Summary) []Summary {
	for name, g := range s.groups {
		status := g.status()
		dst = append(dst, Summary{name, string(status.state), status.members, status.epoch, s.commitsOf(name), s.share(name) != nil})
	}
	return dst
}

// commitsOf returns the commits of a group. Those of a topic are adjacent.
func (s *Shard) commitsOf(group string) []Commit {
	count := 0
	for _, partitions := range s.offsets.groups[group] {
		count += len(partitions)
	}
	commits, img := slices.Grow([]Commit(nil), count), s.image()
	for name, partitions := range s.offsets.groups[group] {
		t, exists := img.Topic(name)
		if !exists {
			continue
		}
		for number, c := range partitions {
			if c.offset >= 0 && number >= 0 && int(number) < len(t.Partitions) && sameTopic(c.topicID, t.ID) {
				commits = append(commits, Commit{Topic: name, Partition: number, Offset: ids.Offset(c.offset), Gaps: c.gaps.String()})
			}
		}
	}
	unstarted := s.unstarted(group)
	for _, tp := range unstarted {
		commits = append(commits, Commit{Topic: tp.Topic, Partition: tp.Partition})
	}
	if len(unstarted) > 0 {
		slices.SortFunc(commits, func(a, b Commit) int { return strings.Compare(a.Topic, b.Topic) })
	}
	return commits
}
