package task

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/connect/plugins"
	"github.com/moldau/moldau/internal/connect/store"
)

// idlePause keeps a source that returns empty batches at once from using a whole processor.
const idlePause = 10 * time.Millisecond

// source is an attempt of a source task.
type source struct {
	*attempt
	client    *kgo.Client
	topics    *topics
	policy    *errorPolicy
	pipeline  *pipeline
	snapshots *snapshots
	targets   *targets
	// slabs are the records of acknowledged batches, for reuse.
	slabs chan []kgo.Record
}

// A committer stores the offsets of batches, and then reports their outcome to the source.
type committer interface {
	// add takes over a batch that is sent.
	add(*flight) error
	// idle is called after a poll that has returned nothing.
	idle() error
	// interrupted is called when the source is down, and it is unknown when the next batch comes.
	interrupted() error
	// finish stores what it can. When it returns, the outcome of every batch is reported.
	finish()
}

func runSource(a *attempt) (err error) {
	s := &source{attempt: a, topics: &topics{a: a}, slabs: make(chan []kgo.Record, 16)}
	s.policy = &errorPolicy{a: a, topics: s.topics}
	a.Monitor.explainStalls("its records are not acknowledged by the brokers, or not committed yet")
	s.pipeline, err = newPipeline(a)
	defer s.pipeline.close()
	if err != nil {
		return err
	}
	options := s.topics.producerOptions()
	if a.TransactionalID != "" {
		options = append(options, kgo.TransactionalID(a.TransactionalID))
	}
	if s.client, err = a.newClient(options); err != nil {
		return err
	}
	defer s.client.Close()
	s.topics.client = s.client

	plugin, err := s.open()
	if err != nil {
		return err
	}
	defer a.close("the source", plugin)
	s.snapshots = newSnapshots(a, plugin)
	defer func() { s.snapshots.close(context.Cause(a.ctx)) }()
	var c committer
	if a.TransactionalID == "" {
		c = startAtLeastOnce(s)
	} else {
		c = newTransactions(s)
	}
	defer c.finish()
	defer a.startWatch(s.client, func() {})()
	a.stop(plugins.Guard(func() error { return s.pump(plugin, c) }))
	return nil
}

// open reads the offsets and opens the plugin. With exactly-once it first fences the task's earlier
// producer, so that no transaction can change the offsets after they are read.
func (s *source) open() (plugin connect.Source, err error) {
	if s.TransactionalID != "" {
		s.Monitor.wait("starting transactions")
		if err := kclient.BeginFirstTransaction(s.ctx, s.client); err != nil {
			return nil, fmt.Errorf("starting transactions with ID %q: %w", s.TransactionalID, err)
		}
		if err := s.Confirm(s.ctx); err != nil {
			return nil, err
		}
	}
	s.Monitor.wait("reading the stored offsets, for which the open transactions of other tasks must end")
	offsets, err := store.Read(s.ctx, s.Connector.Name, s.Offsets...)
	if err != nil {
		return nil, err
	}
	if s.targets, err = openTargets(s, len(offsets) > 0); err != nil {
		return nil, err
	}
	s.Monitor.wait("")
	err = s.retry(s.ctx, "opening the source", func() (err error) {
		plugin, err = s.Connector.Plugin.NewSource(s.ctx, &connect.SourceTask{
			Task:          s.view(),
			Offsets:       offsets,
			WasReset:      s.targets.wasReset,
			Transactional: s.TransactionalID != "",
		})
		return err
	})
	return plugin, err
}

// pump polls and sends until the task stops.
func (s *source) pump(plugin connect.Source, c committer) (err error) {
	for err == nil && s.ctx.Err() == nil {
		var batch connect.Batch
		polled := time.Now()
		err = s.retry(s.ctx, "reading the source", func() (err error) {
			s.snapshots.takeRequests()
			if batch, err = plugin.Poll(s.ctx); connect.IsRetriable(err) {
				if failure := c.interrupted(); failure != nil {
					s.stop(failure)
				}
			}
			return err
		})
		if err != nil {
			return err
		}
		s.snapshots.attach(&batch)
		if len(batch.Records) > 0 || len(batch.Offsets) > 0 || batch.Done != nil {
			err = c.add(s.send(batch))
		} else {
			err = c.idle()
			kclient.Sleep(s.ctx, idlePause-time.Since(polled))
		}
	}
	return err
}

// send sends a batch. If any of its records fails the task, it sends none, so that restarts do not
// write the others again and again, and returns a flight that has failed.
func (s *source) send(batch connect.Batch) *flight {
	f := &flight{done: batch.Done, partial: batch.Partial, acked: make(chan struct{})}
	var letters []*kgo.Record
	f.err = plugins.Guard(func() (err error) {
		defer s.Monitor.enter("transforming and converting records")()
		f.slab = s.slab(len(batch.Records))
		if letters, err = s.encode(batch.Records, f.slab); err != nil {
			return err
		}
		f.offsets, err = s.offsetRecords(batch.Offsets)
		return err
	})
	if f.err != nil {
		s.stop(f.err)
		close(f.acked)
		return f
	}
	s.produce(f, letters)
	return f
}

func (s *source) slab(n int) []kgo.Record {
	select {
	case slab := <-s.slabs:
		if cap(slab) >= n {
			return slab[:n]
		}
	default:
	}
	return make([]kgo.Record, n, n+n/8)
}

// encode fills out with the records to write, and leaves the topic empty for the others.
func (s *source) encode(records []connect.Record, out []kgo.Record) (letters []*kgo.Record, err error) {
	var scratch connect.Record
	var to *topic
	for i := range records {
		keep, failed := s.pipeline.outbound(&records[i], &scratch, &out[i])
		if failed != nil {
			keep, failed = s.pipeline.again(failed, func() (bool, *recordError) { return s.pipeline.outbound(&records[i], &scratch, &out[i]) })
		}
		if keep && failed == nil {
			if to, failed, err = s.route(&out[i], to); err != nil {
				return nil, err
			}
		}
		switch {
		case failed != nil:
			out[i].Topic = ""
			letter, err := s.policy.handle(unconverted(&records[i]), failed)
			if err != nil {
				return nil, err
			}
			if letter != nil {
				letters = append(letters, letter)
			}
		case !keep:
			out[i].Topic = ""
			s.Monitor.Dropped.Add(1)
		}
	}
	return letters, nil
}

var produceStage = stage{name: "KAFKA_PRODUCE", class: "org.apache.kafka.clients.producer.KafkaProducer", what: "writing to Kafka"}

// route returns r's topic, which is often that of the previous record, and checks that it takes r.
func (s *source) route(r *kgo.Record, previous *topic) (to *topic, _ *recordError, err error) {
	if to = previous; to == nil || to.name != r.Topic {
		if known, ok := s.topics.known.Load(r.Topic); ok {
			to = known.(*topic)
		} else if err := plugins.CheckTopic(r.Topic); err != nil {
			return nil, produceStage.fail(err), nil
		} else if to, err = s.topics.ensure(r.Topic, s.newTopic(r.Topic)); err != nil {
			return nil, nil, err
		} else if err := s.targets.use(to.name, connect.TopicInfo{ID: to.id, Partitions: to.partitions}); err != nil {
			return nil, nil, err
		} else {
			s.targets.pinKeys(to)
		}
		s.Used(r.Topic)
	}
	if to.check(r) == nil {
		return to, nil, nil
	}
	// The topic may have changed since it was described. The client keeps its first view of a topic's
	// limit, and learns of partitions in its own time, so it takes a new client to write the record.
	if now, err := s.topics.recheck(to, r); err != nil {
		return nil, nil, err
	} else if now.check(r) == nil {
		return nil, nil, fmt.Errorf("topic %q has changed: %w", r.Topic, ErrOutdated)
	}
	return to, produceStage.fail(to.check(r)), nil
}

// ErrOutdated ends an attempt that has not failed, and that another should follow at once.
var ErrOutdated = errors.New("the task starts again")

func (s *source) newTopic(name string) *kclient.NewTopic {
	if !s.Loader.Worker.Bool("topic.creation.enable") {
		return nil
	}
	return s.Connector.NewTopic(name)
}

func (s *source) offsetRecords(offsets []connect.SourceOffset) ([]*kgo.Record, error) {
	records := make([]*kgo.Record, len(offsets))
	for i, offset := range offsets {
		var err error
		if records[i], err = s.Offsets[len(s.Offsets)-1].Record(s.Connector.Name, offset); err != nil {
			return nil, err
		}
	}
	return records, nil
}

// await waits until the brokers have responded to all records of a flight.
func (s *source) await(f *flight) error {
	select {
	case <-f.acked:
		return f.err
	case <-s.closing.Done():
		return fmt.Errorf("the brokers did not acknowledge all records before the task stopped: %w", context.Cause(s.closing))
	}
}
