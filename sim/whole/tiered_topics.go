package whole

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
)

const deleteRetention = 2 * time.Second

// createTieredTopics returns once the topics that are tiered from the start are attached.
func (w *tieredWorld) createTieredTopics() error {
	topics := []*tieredTopic{
		{name: "trimmed", kind: kindTrimmed, compacted: w.rng.IntN(4) == 0},
		{name: "expiring", retention: 8 * time.Second},
		{name: "table", compacted: true},
		{name: "late", kind: kindLate, compacted: w.rng.IntN(3) > 0},
		{name: "toggled", kind: kindToggled},
		{name: "reborn", kind: kindReborn},
	}
	cl := w.client(w.operator)
	defer cl.Close()
	if err := w.awaitWhole(recoveryMax); err != nil {
		return err
	}
	for _, t := range topics {
		t.replicas = 3
		if w.unclean {
			t.replicas = pick[int16](w.rng, 1, 2, 2, 2, 3)
		}
		if err := w.create(cl, t, w.rng); err != nil {
			return err
		}
	}
	return eventually(recoveryMax, "attaching the topics", func(context.Context) error {
		for _, t := range topics {
			if t.kind != kindLate && len(w.bucket.objects.Objects(t.key.CommitsPrefix())) == 0 {
				return fmt.Errorf("%s has no commit", t.name)
			}
		}
		return nil
	})
}

func (w *tieredWorld) topicConfigs(t *tieredTopic, rng *rand.Rand) map[string]*string {
	configs := map[string]*string{}
	set := func(name string, value any) { configs[name] = new(fmt.Sprint(value)) }
	set("remote.storage.enable", t.kind != kindLate)
	set("internal.segment.bytes", pick(rng, 1200, 2500))
	set("segment.index.bytes", 1024)
	set("local.retention.ms", pick(rng, 1000, 3000, 6000))
	set("file.delete.delay.ms", 1000)
	set("min.insync.replicas", max(1, t.replicas-1))
	if t.retention > 0 {
		set("retention.ms", t.retention.Milliseconds())
	}
	if t.compacted {
		set("cleanup.policy", "compact")
		set("delete.retention.ms", deleteRetention.Milliseconds())
		set("min.cleanable.dirty.ratio", pick(rng, 0.01, 0.3))
		set("max.compaction.lag.ms", 4000)
	}
	if t.compacted && t.kind == kindTrimmed {
		set("cleanup.policy", "compact,delete")
	}
	return configs
}

// create creates a topic, and adds it to the model. Its id must differ from that of its predecessors.
func (w *tieredWorld) create(cl *kgo.Client, t *tieredTopic, rng *rand.Rand) error {
	configs := w.topicConfigs(t, rng)
	return eventually(2*recoveryMax, "creating "+t.name, func(ctx context.Context) error {
		created, err := kadm.NewClient(cl).CreateTopic(ctx, 1, t.replicas, configs, t.name)
		t.key.Topic = [16]byte(created.ID)
		if errors.Is(err, kerr.TopicAlreadyExists) { // an earlier attempt has succeeded
			err = w.findID(ctx, cl, t)
		}
		if err == nil {
			w.model.update(func() { w.model.topics = append(w.model.topics, t) })
			w.trace.add("operator: has created %s, id %x", t.name, t.key.Topic[:])
		}
		return err
	})
}

func (w *tieredWorld) findID(ctx context.Context, cl *kgo.Client, t *tieredTopic) error {
	topics, err := admin.FetchTopics(ctx, cl, []string{t.name})
	if err != nil {
		return err
	}
	t.key.Topic = topics[0].TopicID
	for _, other := range w.model.allTopics() {
		if other.key == t.key {
			return errors.New("the broker still has the deleted topic")
		}
	}
	return kerr.ErrorForCode(topics[0].ErrorCode)
}

// alter sets configs of a topic, given as NAME=VALUE.
func (w *tieredWorld) alter(cl *kgo.Client, t *tieredTopic, configs ...string) error {
	w.trace.add("operator: sets %v of %s", configs, t.name)
	var changes []kadm.AlterConfig
	for _, config := range configs {
		name, value, _ := strings.Cut(config, "=")
		changes = append(changes, kadm.AlterConfig{Name: name, Value: &value})
	}
	return eventually(2*recoveryMax, "altering "+t.name, func(ctx context.Context) error {
		altered, err := kadm.NewClient(cl).AlterTopicConfigs(ctx, changes, t.name)
		if err == nil {
			err = altered[0].Err
		}
		if err != nil {
			t.unsettled.Store(true)
		}
		return err
	})
}

// startOperator starts what the kinds of the topics call for, which is completed even if the faults end
// first, and the unclean elections.
func (w *tieredWorld) startOperator(faults, background context.Context) {
	for i, t := range w.model.liveTopics() {
		w.operating.Go(func() {
			cl := w.client(w.operator)
			defer cl.Close()
			if err := w.operate(faults, cl, t, w.random(30+uint64(i))); err != nil {
				w.failf("%w", err)
			}
		})
	}
	if w.unclean {
		w.reading.Go(func() { w.electUncleanly(background) })
	}
}

func (w *tieredWorld) operate(faults context.Context, cl *kgo.Client, t *tieredTopic, rng *rand.Rand) error {
	switch t.kind {
	case kindTrimmed:
		for faults.Err() == nil {
			sleep(faults, between(rng, 0, 12*time.Second))
			w.trim(faults, cl, t, rng)
		}
	case kindLate:
		sleep(faults, between(rng, 5*time.Second, 20*time.Second))
		return w.alter(cl, t, "remote.storage.enable=true")
	case kindToggled:
		return w.toggle(faults, cl, t, rng)
	case kindReborn:
		sleep(faults, between(rng, 8*time.Second, 25*time.Second))
		return w.recreate(faults, cl, t, rng)
	}
	return nil
}

// trim deletes some of a topic's records, or all. It may fail.
func (w *tieredWorld) trim(faults context.Context, cl *kgo.Client, t *tieredTopic, rng *rand.Rand) {
	ctx, cancel := context.WithTimeout(faults, patience)
	defer cancel()
	v, err := w.visit(ctx, cl, t, false)
	if err != nil || v.start >= v.end {
		return
	}
	before := min(v.end, v.start+1+rng.Int64N(v.end-v.start)*pick[int64](rng, 1, 1, 1, 4)/2)
	w.trace.add("operator: deletes the records of %s before %d", t.name, before)
	w.model.update(func() { t.trimAsked = max(t.trimAsked, before) })
	var offsets kadm.Offsets
	offsets.AddOffset(t.name, 0, before, -1)
	deleted, err := kadm.NewClient(cl).DeleteRecords(ctx, offsets)
	if err == nil && deleted.Error() == nil {
		w.model.update(func() { t.trimDone = max(t.trimDone, before) })
		w.coverage.count(coveredTrims)
	}
}

// toggle pauses and resumes the uploads of a topic, and then turns tiering off and on.
func (w *tieredWorld) toggle(faults context.Context, cl *kgo.Client, t *tieredTopic, rng *rand.Rand) error {
	for _, configs := range [][]string{
		{"remote.log.copy.disable=true", "local.retention.ms=-2"},
		{"remote.log.copy.disable=false", "local.retention.ms=2000"},
	} {
		sleep(faults, between(rng, 0, 8*time.Second))
		if err := w.alter(cl, t, configs...); err != nil {
			return err
		}
	}
	sleep(faults, between(rng, 0, 8*time.Second))
	if err := w.alter(cl, t, "remote.storage.enable=false", "remote.log.delete.on.disable=true"); err != nil {
		return err
	}
	sleep(faults, between(rng, 0, 6*time.Second))
	return w.enableAgain(cl, t)
}

// enableAgain gives a toggled topic its last configs.
func (w *tieredWorld) enableAgain(cl *kgo.Client, t *tieredTopic) error {
	err := w.alter(cl, t, "remote.storage.enable=true", "remote.log.copy.disable=false", "local.retention.ms=2000")
	w.model.update(func() { t.disabledUntil = time.Now() })
	return err
}

// recreate deletes a topic, and writes to a new one of the same name.
func (w *tieredWorld) recreate(faults context.Context, cl *kgo.Client, t *tieredTopic, rng *rand.Rand) error {
	w.trace.add("operator: deletes %s", t.name)
	t.deleted.Store(true)
	time.Sleep(time.Second) // for its producer to end
	err := eventually(2*recoveryMax, "deleting "+t.name, func(ctx context.Context) error {
		req := kmsg.NewPtrDeleteTopicsRequest()
		req.Topics = []kmsg.DeleteTopicsRequestTopic{{TopicID: t.key.Topic}}
		resp, err := req.RequestWith(ctx, cl)
		if err != nil || resp.Topics[0].ErrorCode == kerr.UnknownTopicID.Code {
			return err
		}
		return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	})
	if err != nil {
		return err
	}
	next := &tieredTopic{name: t.name, kind: t.kind, replicas: t.replicas}
	if err := w.create(cl, next, rng); err != nil {
		return err
	}
	// A producer that gets its metadata from a broker that is cut off from the controller would write to
	// the old topic.
	err = eventually(2*recoveryMax, "announcing "+t.name, func(ctx context.Context) error {
		for _, n := range w.brokers() {
			if _, err := describe(ctx, cl.Broker(n.id), next); err != nil {
				return err
			}
		}
		return nil
	})
	w.writing.Go(func() { w.writePlain(faults, next, rng) })
	return err
}
