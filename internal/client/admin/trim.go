package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/prose"
)

// A Trim moves the log start offset of a partition, which deletes the records before it.
type Trim struct {
	TopicPartition
	From int64 `json:"from" doc:"The log start offset before."`
	To   int64 `json:"to" doc:"The one after; equal to from if there is nothing to delete."`
	End  int64 `json:"end_offset"`
}

// PlanTrim works out how to delete the records before a position, without changing anything. An
// offset past the end is an error, because a typing mistake must not empty a partition.
func PlanTrim(ctx context.Context, client *kgo.Client, selectors []TopicPartition, before Position) ([]Trim, error) {
	partitions, err := SelectPartitions(ctx, client, selectors)
	if err != nil {
		return nil, err
	}
	if err := checkDeletable(ctx, client, topicsOf(partitions)); err != nil {
		return nil, err
	}
	located, ranges, err := before.locate(ctx, client, partitions)
	if err != nil {
		return nil, err
	}
	var plan []Trim
	for _, p := range partitions {
		r := ranges[p]
		if located[p] > r.End {
			return nil, invalidf("offset %d is past the end of %s, which is %d; name single partitions as TOPIC:PARTITION, or trim to the end", located[p], p, r.End)
		}
		plan = append(plan, Trim{p, r.Start, max(r.Start, located[p]), r.End})
	}
	return plan, nil
}

// checkDeletable finds the topics that a broker would refuse to trim, so that a dry run says so.
func checkDeletable(ctx context.Context, client *kgo.Client, topics []string) error {
	described, err := kadm.NewClient(client).DescribeTopicConfigs(ctx, topics...)
	if err != nil {
		return fmt.Errorf("reading configs: %w", err)
	}
	for _, t := range described {
		if t.Name == offsetsTopic || t.Name == transactionsTopic || t.Name == shareTopic {
			return invalidf("topic %q holds the state of coordinators and cannot be trimmed", t.Name)
		}
		for _, c := range t.Configs {
			if c.Key == "cleanup.policy" && strings.TrimSpace(c.MaybeValue()) == "compact" {
				return invalidf("topic %q has cleanup.policy=compact and cannot be trimmed; write tombstones, or set cleanup.policy=compact,delete, which also applies retention", t.Name)
			}
		}
	}
	return nil
}

// ApplyTrim deletes the records, and returns the trims that the brokers have confirmed. It also
// sends those that the leader already has, because an earlier attempt may not have reached the other replicas.
func ApplyTrim(ctx context.Context, adm *kadm.Client, plan []Trim) ([]Trim, error) {
	var offsets kadm.Offsets
	for _, t := range plan {
		if t.To > 0 {
			offsets.AddOffset(t.Topic, t.Partition, t.To, -1)
		}
	}
	results, cause := adm.DeleteRecords(ctx, offsets)
	done := []Trim{}
	var failed []TopicPartition
	for _, t := range plan {
		r, ok := results.Lookup(t.Topic, t.Partition)
		unconfirmed := !ok || kerr.IsRetriable(r.Err)
		if t.To == 0 || ok && r.Err == nil || t.To == t.From && !unconfirmed {
			done = append(done, t)
		} else {
			failed, cause = append(failed, t.TopicPartition), cmp.Or(cause, r.Err, error(kerr.LeaderNotAvailable))
		}
	}
	if errors.Is(cause, kerr.PolicyViolation) {
		return done, explainf(cause, "%s cannot be trimmed (%s): the topic is only compacted, or a link keeps it as a copy", prose.FirstNames(failed), ErrorName(cause))
	}
	if len(failed) > 0 {
		return done, explainf(cause, "the trim of %s is not confirmed (%s); the records can return until its replicas are in sync; "+
			"check moldau topic describe, then run it again", prose.FirstNames(failed), ErrorName(cause))
	}
	return done, nil
}
