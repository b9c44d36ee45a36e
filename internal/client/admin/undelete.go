package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/undelete"
)

// deletedPoll is how often an undelete or a purge is checked while it is awaited.
const deletedPoll = 100 * time.Millisecond

// ErrNoUndelete is the error of Apache Kafka and of earlier releases.
var ErrNoUndelete = explainf(kerr.UnsupportedVersion, "these brokers do not keep deleted topics; that needs a Moldau release after 0.2.0")

// ListDeleted returns the deleted topics that are still kept, and those of purging that backups still have.
func ListDeleted(ctx context.Context, broker kmsg.Requestor, purging ...ids.TopicID) (undelete.List, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	undelete.ListField.Set(&req.UnknownTags, undelete.List{Purging: purging})
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return undelete.List{}, err
	}
	list, err := undelete.ListField.Get(&resp.UnknownTags)
	switch {
	case err != nil:
		return undelete.List{}, err
	case list == nil:
		return undelete.List{}, ErrNoUndelete
	}
	return *list, nil
}

// FindDeleted returns the deleted topic of a name that has an id, or the newest if the id is zero. others is how
// many more have the name.
func FindDeleted(ctx context.Context, broker kmsg.Requestor, name string, id ids.TopicID) (found undelete.Topic, others int, err error) {
	list, err := ListDeleted(ctx, broker)
	if err != nil {
		return found, 0, err
	}
	named := slices.DeleteFunc(list.Topics, func(t undelete.Topic) bool { return t.Name != name })
	i := slices.IndexFunc(named, func(t undelete.Topic) bool { return id.IsZero() || t.ID == id })
	switch {
	case i >= 0:
		return named[i], len(named) - 1, nil
	case len(named) > 0:
		return found, 0, explainf(kerr.UnknownTopicID, "no deleted topic %q has id %s; see moldau topic ls --deleted", name, id)
	}
	return found, 0, explainf(kerr.UnknownTopicOrPartition, "no deleted topic %q is kept: topics are kept for the %s that was set at their deletion; "+
		"see moldau topic ls --deleted, or use moldau topic restore if there is a backup", name, undelete.RetentionConfig)
}

// RetentionWarning says what retention will delete of a topic that comes back now, or "" if that is less than
// a hundredth of its time.
func RetentionWarning(t undelete.Topic, now time.Time) string {
	gone := now.Sub(t.Deleted).Truncate(time.Second)
	if t.RetentionMs < 0 || gone.Milliseconds() < t.RetentionMs/100 {
		return ""
	}
	what := fmt.Sprintf("the records that have reached that age in the %s since the deletion", prose.Duration(gone))
	if gone.Milliseconds() >= t.RetentionMs {
		what = "all its records"
	}
	return fmt.Sprintf("topic %q keeps records for %s, so retention will delete %s; to keep them, undelete it with a longer retention.ms",
		t.Name, prose.Duration(time.Duration(t.RetentionMs)*time.Millisecond), what)
}

// UndeleteOptions say how a topic comes back.
type UndeleteOptions struct {
	Configs map[string]*string // that change
	Partial bool               // see undelete.Command
	DryRun  bool
}

// Undelete brings a deleted topic back. Its partitions get their leaders afterwards: see AwaitLeaders.
func Undelete(ctx context.Context, client kmsg.Requestor, t undelete.Topic, opts UndeleteOptions) error {
	asked := kmsg.CreateTopicsRequestTopic{Topic: t.Name, ReplicationFactor: -1}
	for _, name := range slices.Sorted(maps.Keys(opts.Configs)) {
		asked.Configs = append(asked.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: opts.Configs[name]})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, asked)
	req.ValidateOnly = opts.DryRun
	undelete.CommandField.Set(&req.UnknownTags, undelete.Command{ID: t.ID, Partial: opts.Partial})
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, result := range resp.Topics {
		if err := ResponseError(result.ErrorCode, result.ErrorMessage); err != nil {
			return fmt.Errorf("topic %q: %w", t.Name, err)
		}
	}
	return nil
}

// AwaitLeaders waits until an undeleted topic has a leader for each partition that was not lost, or ctx ends. It
// returns the partitions that have none.
func AwaitLeaders(ctx context.Context, broker kmsg.Requestor, t undelete.Topic) (offline []int32) {
	for number := range int32(t.Partitions) {
		offline = append(offline, number)
	}
	pollDeleted(ctx, func() bool {
		topics, err := FetchTopics(ctx, broker, []string{t.Name})
		if err != nil || len(topics) != 1 || topics[0].TopicID != t.ID {
			return false
		}
		offline = []int32{}
		for _, p := range topics[0].Partitions {
			if p.Leader < 0 {
				offline = append(offline, p.Partition)
			}
		}
		slices.Sort(offline)
		return !slices.ContainsFunc(offline, func(number int32) bool { return !slices.Contains(t.Lost, number) })
	})
	return offline
}

func pollDeleted(ctx context.Context, done func() bool) {
	for !done() {
		select {
		case <-ctx.Done():
			return
		case <-time.After(deletedPoll):
		}
	}
}

// DeletedTopic is the result of the deletion of one topic.
type DeletedTopic struct {
	Name string
	Err  error
	// Outcome is nil if the brokers can neither keep nor purge topics.
	Outcome *undelete.Outcome
}

// DeleteTopics deletes or purges topics, and returns the results sorted by name.
func DeleteTopics(ctx context.Context, client kmsg.Requestor, names []string, purge bool, timeout time.Duration) ([]DeletedTopic, error) {
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TimeoutMillis = int32(timeout.Milliseconds())
	req.TopicNames = names
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &name})
	}
	undelete.DeletionField.Set(&req.UnknownTags, undelete.Deletion{Purge: purge})
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	var results []DeletedTopic
	for _, t := range resp.Topics {
		result := DeletedTopic{Name: *cmp.Or(t.Topic, new(""))}
		result.Outcome, result.Err = undelete.OutcomeField.Get(&t.UnknownTags)
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			result.Err = TopicError(result.Name, err, *cmp.Or(t.ErrorMessage, new("")))
		}
		results = append(results, result)
	}
	slices.SortFunc(results, func(a, b DeletedTopic) int { return cmp.Compare(a.Name, b.Name) })
	return results, nil
}

// AwaitPurge waits until the backups have none of the topics, or ctx ends. It returns those that they may still have.
func AwaitPurge(ctx context.Context, broker kmsg.Requestor, purging []ids.TopicID) (left []ids.TopicID) {
	left = purging
	pollDeleted(ctx, func() bool {
		if len(left) == 0 {
			return true
		}
		if list, err := ListDeleted(ctx, broker, left...); err == nil {
			left = list.Purging
		}
		return len(left) == 0
	})
	return left
}
