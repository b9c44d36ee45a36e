//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/test/harness/proxy"
)

// Both topics have one partition on the source's brokers 1 and 2, and lose their last records there. By the time
// that the link sees it, the second has grown beyond its old end, so that only its records show the loss.
const (
	shortened = "shortened"
	rewritten = "rewritten"
)

var truncated = []string{shortened, rewritten}

// electUnclean wants both topics to stop with their copies intact, and the others to go on.
func (s *stage) electUnclean(ctx context.Context) error {
	if err := s.copyFromLoneLeader(ctx); err != nil {
		return err
	}
	each(s.line, (*proxy.Proxy).Refuse)
	if err := s.electStaleReplica(ctx); err != nil {
		return err
	}
	if err := s.writeEach(ctx, []string{rewritten}, "new 1", "new 2", "new 3"); err != nil {
		return err
	}
	each(s.line, (*proxy.Proxy).Mend)
	if err := s.source.Node(1).Start(); err != nil {
		return err
	}
	for _, name := range truncated {
		if err := s.checkTruncated(ctx, name); err != nil {
			return fmt.Errorf("topic %s: %w", name, err)
		}
	}
	if err := s.source.awaitWhole(ctx); err != nil {
		return err
	}
	if err := s.markSource(ctx, "after the election"); err != nil {
		return err
	}
	return s.judge(ctx, orders)
}

// copyFromLoneLeader leaves the target with two records that only broker 1 has, and broker 2 down.
func (s *stage) copyFromLoneLeader(ctx context.Context) error {
	req := kmsg.NewPtrCreateTopicsRequest()
	for _, name := range truncated {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{
			Topic:             name,
			NumPartitions:     -1,
			ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2}}},
		})
	}
	resp, err := req.RequestWith(ctx, s.source.client)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return err
		}
	}
	if err := s.writeEach(ctx, truncated, "kept"); err != nil {
		return err
	}
	s.source.Node(2).Kill()
	if err := s.writeEach(ctx, truncated, "lost 1", "lost 2"); err != nil {
		return err
	}
	for _, name := range truncated {
		if _, err := s.awaitCopied(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// writeEach writes each value to each topic of the source, in a batch of its own.
func (s *stage) writeEach(ctx context.Context, names []string, values ...string) error {
	client, err := s.source.newClient() // one that knew the lost records would be out of sequence
	if err != nil {
		return err
	}
	defer client.Close()
	for _, name := range names {
		for _, value := range values {
			if err := write(ctx, client, &kgo.Record{Topic: name, Value: []byte(value)}); err != nil {
				return fmt.Errorf("writing %q to %s: %w", value, name, err)
			}
		}
	}
	return nil
}

func (s *stage) electStaleReplica(ctx context.Context) error {
	s.source.Node(1).Kill()
	if err := s.source.Node(2).Start(); err != nil {
		return err
	}
	var partitions kadm.TopicsSet
	for _, name := range truncated {
		partitions.Add(name, 0)
	}
	return await(ctx, "broker 2 leads", func(ctx context.Context) error {
		_, electErr := s.source.admin.ElectLeaders(ctx, kadm.ElectLiveReplica, partitions)
		details, err := s.source.admin.ListTopics(ctx, truncated...)
		if err != nil {
			return err
		}
		for _, name := range truncated {
			if leader := details[name].Partitions[0].Leader; leader != 2 {
				return errors.Join(fmt.Errorf("the leader of %s is %d", name, leader), electErr)
			}
		}
		return nil
	})
}

func (s *stage) checkTruncated(ctx context.Context, name string) error {
	status, err := s.awaitCopied(ctx, name)
	if err != nil {
		return err
	}
	if status.State != linkapi.Stopped || !strings.Contains(status.Problem, "truncated") {
		return fmt.Errorf("the status is %+v", status)
	}
	say("%s has stopped: %s", name, status.Problem)
	views, err := s.target.read(ctx, name, patience)
	if err != nil {
		return err
	}
	var values []string
	for _, r := range views[0][uncommitted] {
		values = append(values, string(r.Value))
	}
	if !slices.Equal(values, []string{"kept", "lost 1", "lost 2"}) {
		return fmt.Errorf("its copy has changed to %q", values)
	}
	return nil
}

// copyAnew does what the causes advise: it deletes the stopped topics on the target.
func (s *stage) copyAnew(ctx context.Context) error {
	status, err := s.status(ctx)
	if err != nil {
		return err
	}
	for _, t := range slices.Concat(topics, []topic{{name: shortened}, {name: rewritten}}) {
		if status[t.name].State != linkapi.Stopped {
			continue
		}
		if _, err := s.target.admin.DeleteTopic(ctx, t.name); err != nil {
			return err
		}
		err := await(ctx, t.name+" is linked again", func(ctx context.Context) error {
			now, err := s.status(ctx)
			if err == nil && now[t.name].State != linkapi.Copying {
				err = fmt.Errorf("the status is %+v", now[t.name])
			}
			return err
		})
		if err == nil {
			err = s.judge(ctx, t)
		}
		if err != nil {
			return fmt.Errorf("topic %s: %w", t.name, err)
		}
	}
	return nil
}
