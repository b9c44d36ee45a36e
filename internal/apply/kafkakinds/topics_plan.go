package kafkakinds

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/balance"
)

// These keep a request below the 10,000 records that a controller writes at once, and within the
// time that brokers take to create the directories.
const (
	batchTopicsMax     = 100
	batchPartitionsMax = 1000
)

func (s *topicState) Plan(p *apply.Planner, wanted []Topic) {
	var missing []Topic
	for _, t := range wanted {
		switch live := s.topics[t.Name]; {
		case s.denied[t.Name]:
			p.Refuse(t.Errorf("topic %q cannot be compared without Describe and DescribeConfigs on it: %w", t.Name, kerr.TopicAuthorizationFailed))
		case live == nil:
			missing = append(missing, t)
		default:
			p.Refuse(s.checkOwner(t))
			s.planConfigs(p, t, live)
			s.planPartitions(p, t, live)
			s.planReplicas(p, t, live)
		}
	}
	refuseCollisions(p, missing)
	for len(missing) > 0 {
		n := batchLength(missing)
		p.Add(s.createStep(missing[:n]))
		missing = missing[n:]
	}
	s.planPruning(p)
}

// refuseCollisions finds what a broker would only once the first of two topics exists.
func refuseCollisions(p *apply.Planner, topics []Topic) {
	seen := make(map[string]Topic)
	for _, t := range topics {
		key := strings.ReplaceAll(t.Name, ".", "_")
		if other, ok := seen[key]; ok {
			p.Refuse(t.Errorf(`topic %q collides with %q at %s, because brokers take "." and "_" for the same; rename one`, t.Name, other.Name, other.Place()))
		}
		seen[key] = t
	}
}

func batchLength(topics []Topic) int {
	partitions := 0
	for i, t := range topics {
		partitions += int(t.Partitions)
		if i == batchTopicsMax || i > 0 && partitions > batchPartitionsMax {
			return i
		}
	}
	return len(topics)
}

func (s *topicState) createStep(topics []Topic) apply.Step {
	step := apply.Step{
		Stage: apply.SetTopics,
		Check: func(ctx context.Context) error { return createTopics(ctx, s.c, topics, true) },
		Do:    func(ctx context.Context) error { return createTopics(ctx, s.c, topics, false) },
	}
	for _, t := range topics {
		var fields []apply.Field
		if t.Partitions > 0 {
			fields = append(fields, apply.Field{Name: "partitions", To: new(fmt.Sprint(t.Partitions))})
		}
		if t.Replicas > 0 {
			fields = append(fields, apply.Field{Name: "replicas", To: new(fmt.Sprint(t.Replicas))})
		}
		fields = append(fields, apply.DiffFields(nil, t.Configs)...)
		step.Changes = append(step.Changes, apply.Change{Name: t.Name, Action: apply.Create, Where: t.Position, Fields: fields})
	}
	return step
}

func (s *topicState) planConfigs(p *apply.Planner, t Topic, live *liveTopic) {
	fields := s.configFields(t)
	if len(fields) == 0 {
		return
	}
	stage, loss := judgeOverrides(live.Overrides, t.Configs, s.defaults)
	change := apply.Change{Name: t.Name, Action: apply.Update, Where: t.Position, Fields: fields, Loss: loss}
	if admin.IsTrue(new(live.Values["backup.encrypt"])) && !admin.IsTrue(new(t.Configs["backup.encrypt"])) {
		change.Warning = "backups may no longer encrypt the topic's records"
	} else if live.Linked {
		change.Warning = "a link copies this topic, whose configs may then differ from its source's"
	}
	p.Add(alterStep(s.c, stage, admin.Resource{Kind: admin.TopicResource, Name: t.Name}, change, fields))
}

func (s *topicState) planPartitions(p *apply.Planner, t Topic, live *liveTopic) {
	count := int32(len(live.replicas))
	if t.Partitions == 0 || t.Partitions == count {
		return
	}
	at := t.Of("partitions")
	if t.Partitions < count {
		p.Refuse(at.Errorf("topic %q has %d partitions, which cannot be reduced to %d; write %[2]d, or copy its records to a new topic", t.Name, count, t.Partitions))
		return
	}
	p.Add(apply.Step{
		Stage: apply.SetTopics,
		Changes: []apply.Change{{
			Name:    t.Name,
			Action:  apply.Update,
			Where:   at,
			Fields:  []apply.Field{{Name: "partitions", From: new(fmt.Sprint(count)), To: new(fmt.Sprint(t.Partitions))}},
			Warning: "new records of a key can go to another partition than its earlier records, and this cannot be undone",
		}},
		Check: func(ctx context.Context) error {
			return admin.AddPartitions(ctx, s.c.Client, t.Name, count, t.Partitions, true)
		},
		Do: func(ctx context.Context) error {
			return admin.AddPartitions(ctx, s.c.Client, t.Name, count, t.Partitions, false)
		},
	})
}

// planReplicas leaves the moves to the controller's balancer, so they outlast this process.
func (s *topicState) planReplicas(p *apply.Planner, t Topic, live *liveTopic) {
	if !s.replicasDiffer(t) {
		if live.moving {
			p.Incompletef("topic %q is still moving to its new replicas; see moldau partition moves", t.Name)
		}
		return
	}
	setFactor := func(ctx context.Context, dryRun bool) error {
		command := balance.Command{Action: balance.SetFactor, Topics: []string{t.Name}, Factor: int(t.Replicas), DryRun: dryRun}
		if _, _, err := admin.CommandBalancer(ctx, s.c.Client, command, s.c.Timeout); err != nil {
			return fmt.Errorf("cannot go from %s to %d replicas: %w", live.factorText(), t.Replicas, err)
		}
		return nil
	}
	p.Add(apply.Step{
		Stage: apply.SetTopics,
		Changes: []apply.Change{{
			Name:    t.Name,
			Action:  apply.Update,
			Where:   t.Of("replicas"),
			Fields:  []apply.Field{{Name: "replicas", From: new(live.factorText()), To: new(fmt.Sprint(t.Replicas))}},
			Warning: "the replicas move in the background; see moldau partition moves",
		}},
		Check: func(ctx context.Context) error { return setFactor(ctx, true) },
		Do:    func(ctx context.Context) error { return setFactor(ctx, false) },
	})
}

func (s *topicState) planPruning(p *apply.Planner) {
	var doomed []string
	for _, name := range s.unowned(&p.Reporter, "pruned") {
		if _, user := s.c.Claims(name); user != "" {
			p.Warnf("topic %q is not pruned, because %s needs it", name, user)
		} else {
			doomed = append(doomed, name)
		}
	}
	for names := range slices.Chunk(doomed, batchTopicsMax) {
		step := apply.Step{
			Stage: apply.DeleteTopics,
			Check: func(ctx context.Context) error { return s.checkDeletion(ctx, names) },
			Do:    func(ctx context.Context) error { return deleteTopics(ctx, s.c, names, s.topics) },
		}
		for _, name := range names {
			step.Changes = append(step.Changes, apply.Change{Name: name, Action: apply.Delete, Loss: "all records of the topic are deleted"})
		}
		p.Add(step)
	}
}

func (s *topicState) checkDeletion(ctx context.Context, names []string) error {
	for _, name := range names {
		if owner, err := s.ownerByRecord(ctx, name); err != nil {
			return err
		} else if owner != "" {
			return fmt.Errorf("topic %q has the records of %s, so it is not pruned; narrow --scope, export it into the files, or use moldau topic rm", name, owner)
		}
	}
	return mayDeleteTopics(ctx, s.c, names)
}
