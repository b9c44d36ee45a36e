package slips

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// topicSpec is what a topic is created with.
type topicSpec struct {
	name       string
	partitions int32
	replicas   int16
	configs    map[string]*string
}

const (
	compactedTopic  = "table"
	deleteRetention = 500 * time.Millisecond
)

var (
	recreatedTopic = topicSpec{name: "again", partitions: 1, replicas: 2}
	firstTopics    = []topicSpec{
		{name: "three", partitions: 2, replicas: 3},
		{name: "two", partitions: 1, replicas: 2},
		{name: "one", partitions: 2, replicas: 1},
		recreatedTopic,
		{name: compactedTopic, partitions: 1, replicas: 3, configs: map[string]*string{
			"cleanup.policy":            new("compact"),
			"segment.ms":                new("100"),
			"min.cleanable.dirty.ratio": new("0"),
			"delete.retention.ms":       new(fmt.Sprint(deleteRetention.Milliseconds())),
		}},
	}
)

// makeChanges does a few ordinary things to the cluster, and writes records after each.
func (o *operator) makeChanges(ctx context.Context) error {
	changes := []func(context.Context) error{o.movePartition, o.movePartition, o.recreateTopic, o.crashNode, o.isolateNode}
	if err := o.settle(ctx); err != nil {
		return err
	}
	for range 1 + o.rng.IntN(3) {
		if err := pick(o.rng, changes)(ctx); err != nil {
			return err
		}
		if err := o.settle(ctx); err != nil {
			return err
		}
		o.write(ctx, o.someRecords())
	}
	return nil
}

// movePartition gives one replica of a partition to another running broker, if there is such a pair.
func (o *operator) movePartition(ctx context.Context) error {
	up := without(brokers, o.down)
	free := func(p partition) []int32 {
		return slices.DeleteFunc(slices.Clone(up), func(id int32) bool { return slices.Contains(p.replicas, id) })
	}
	movable := slices.DeleteFunc(o.topics.written(), func(p partition) bool { return p.leader < 0 || len(free(p)) == 0 })
	if len(movable) == 0 {
		return nil
	}
	p := pick(o.rng, movable)
	target := slices.Clone(p.replicas)
	target[o.rng.IntN(len(target))] = pick(o.rng, free(p))
	o.Logf("operator: moves %v from %v to %v", p, p.replicas, target)
	var req kadm.AlterPartitionAssignmentsReq
	req.Assign(p.topic, p.index, target)
	err := o.administer(ctx, "moving "+p.String(), func(ctx context.Context, adm *kadm.Client) error {
		resp, err := adm.AlterPartitionAssignments(ctx, req)
		return errors.Join(err, resp.Error())
	})
	if err != nil {
		return err
	}
	return o.awaitTopics(ctx, "the move of "+p.String(), func(t topics) bool {
		return slices.ContainsFunc(t, func(now partition) bool {
			return now.partitionID == p.partitionID && slices.Equal(now.replicas, target)
		})
	})
}

// recreateTopic deletes a topic and creates another of the same name.
func (o *operator) recreateTopic(ctx context.Context) error {
	if err := o.deleteTopic(ctx, recreatedTopic.name); err != nil {
		return err
	}
	return o.createTopic(ctx, recreatedTopic)
}

func (o *operator) deleteTopic(ctx context.Context, name string) error {
	o.Logf("operator: deletes topic %s", name)
	o.ledger.topicDeleted(o.topics.id(name))
	err := o.administer(ctx, "deleting "+name, func(ctx context.Context, adm *kadm.Client) error {
		_, err := adm.DeleteTopic(ctx, name)
		return ignore(err, kerr.UnknownTopicOrPartition)
	})
	if err != nil {
		return err
	}
	return o.awaitTopics(ctx, "the deletion of "+name, func(t topics) bool { return t.id(name).IsZero() })
}

func (o *operator) createTopic(ctx context.Context, spec topicSpec) error {
	o.Logf("operator: creates topic %s", spec.name)
	err := o.administer(ctx, "creating "+spec.name, func(ctx context.Context, adm *kadm.Client) error {
		_, err := adm.CreateTopic(ctx, spec.partitions, spec.replicas, spec.configs, spec.name)
		return ignore(err, kerr.TopicAlreadyExists)
	})
	if err != nil {
		return err
	}
	return o.awaitTopics(ctx, "the creation of "+spec.name, func(t topics) bool { return !t.id(spec.name).IsZero() })
}

// crashNode has records written while a node is down.
func (o *operator) crashNode(ctx context.Context) error {
	node := pick(o.rng, without(o.layout.nodes(), o.down))
	o.crash(node)
	o.write(ctx, o.someRecords())
	delete(o.down, node)
	return nil
}

// isolateNode has records written while a node does not respond.
func (o *operator) isolateNode(ctx context.Context) error {
	node := pick(o.rng, without(o.layout.nodes(), o.down))
	o.Logf("operator: node %d is cut off", node)
	reconnect, err := o.Machines.Isolate(node)
	if err != nil {
		return err
	}
	for range 2 { // the second time, a broker has been fenced
		o.write(ctx, o.someRecords())
	}
	return reconnect()
}

// administer repeats a request until it succeeds. It must tolerate that an earlier attempt did.
func (o *operator) administer(ctx context.Context, what string, request func(context.Context, *kadm.Client) error) error {
	return await(ctx, what, func(ctx context.Context) error {
		cl := o.client()
		defer cl.Close()
		return request(ctx, kadm.NewClient(cl))
	})
}

func ignore(err, harmless error) error {
	if errors.Is(err, harmless) {
		return nil
	}
	return err
}
