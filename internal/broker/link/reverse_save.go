package link

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/broker/link/diverge"
	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/internal/kafka/record"
)

const (
	// partitionsAtOnce is how many partitions a reversal reads at a time.
	partitionsAtOnce = 8
	// savedBatchBytes is the largest record that can be saved.
	savedBatchBytes = 64 << 20
	// savedInfix is between the name of a topic and the time, in the name of the topic with its saved records.
	savedInfix = ".cut-"
	// savedBaseMax leaves room for the suffix in a topic's name.
	savedBaseMax = 220
)

// inParallel calls each for the numbers below n, and returns the first error. It begins no call after one.
func inParallel(n int, each func(int) error) error {
	errs := make([]error, n)
	var running sync.WaitGroup
	slots := make(chan error, partitionsAtOnce)
	for range partitionsAtOnce {
		slots <- nil
	}
	for i := 0; i < n && <-slots == nil; i++ {
		running.Go(func() {
			errs[i] = each(i)
			slots <- errs[i]
		})
	}
	running.Wait()
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
		return errs[i]
	}
	return nil
}

// save counts the records that the source lacks, and writes them to a topic of their own unless this is a dry run.
func (v *reversal) save(ctx context.Context, t *reversed, topic *metadata.Topic, cuts []diverge.Cut) error {
	t.report.Partitions = make([]linkapi.ReversedPartition, len(cuts))
	err := inParallel(len(cuts), func(i int) error {
		p := &t.report.Partitions[i]
		*p = linkapi.ReversedPartition{Partition: int32(i), Diverges: int64(cuts[i].Diverges), End: int64(max(cuts[i].Diverges, cuts[i].End))}
		return cuts[i].Lost(ctx, func(*record.Record) error {
			p.Saved++
			return nil
		})
	})
	for _, p := range t.report.Partitions {
		t.report.Saved += p.Saved
	}
	if err != nil || t.report.Saved == 0 || v.cmd.DryRun {
		return err
	}
	// The time is that of the fence, so a command that is run again finds what it has saved.
	name := savedPrefix(topic.Name) + time.UnixMilli(topic.Link.SinceMs).UTC().Format("20060102T150405.000")
	saved, err := v.createSaved(ctx, name, topic)
	if err == nil {
		err = v.write(ctx, saved, cuts, t.report.Partitions)
	}
	if err != nil {
		return fmt.Errorf("saving its records in %s: %w", name, err)
	}
	t.report.SavedTopic = name
	return nil
}

func savedPrefix(topic string) string { return topic[:min(len(topic), savedBaseMax)] + savedInfix }

// noteSavedBefore names the saved topics of one that is left out. The report of the command that has made them may
// never have arrived.
func (v *reversal) noteSavedBefore(topic string, img *metadata.Image) {
	for t := range img.Topics() {
		if t.Link == nil && strings.HasPrefix(t.Name, savedPrefix(topic)) {
			v.note("An earlier run has saved records of topic %s in %s.", topic, t.Name)
		}
	}
}

// createSaved creates a topic that keeps any record for ever, and that the readers of another may read.
func (v *reversal) createSaved(ctx context.Context, name string, like *metadata.Topic) (*metadata.Topic, error) {
	forever := strconv.FormatInt(1<<63-1, 10)
	err := v.cfg.Controller.CreateSavedTopic(ctx, name, like.ID, map[string]string{
		"cleanup.policy":                  "delete",
		"retention.ms":                    "-1",
		"retention.bytes":                 "-1",
		"max.message.bytes":               strconv.Itoa(savedBatchBytes),
		"segment.bytes":                   strconv.Itoa(1 << 30),
		"message.timestamp.type":          "CreateTime",
		"message.timestamp.before.max.ms": forever,
		"message.timestamp.after.max.ms":  forever,
	})
	if err == nil {
		err = v.cfg.CatchUp(ctx)
	}
	if err != nil {
		return nil, err
	}
	saved, ok := v.cfg.Image().Topic(name)
	if !ok {
		return nil, errors.New("it was deleted")
	}
	return saved, nil
}

func (v *reversal) write(ctx context.Context, saved *metadata.Topic, cuts []diverge.Cut, counted []linkapi.ReversedPartition) error {
	return inParallel(len(cuts), func(i int) error {
		if counted[i].Saved == 0 {
			return nil
		}
		tp := ids.TopicPartition{Topic: saved.Name, Partition: int32(i)}
		var end pair.Listed
		if err := v.poll(ctx, func() error {
			end = pair.ListOffsets(ctx, v.pair.Target, []ids.TopicPartition{tp}, pair.End)[tp]
			return end.Err
		}); err != nil {
			return err
		}
		producer, err := v.pair.NewTargetClient(kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.ProducerBatchMaxBytes(savedBatchBytes), kgo.MaxBufferedBytes(savedBatchBytes))
		if err != nil {
			return err
		}
		defer producer.Close()
		to := diverge.Log{Client: producer, Topic: saved.Name, TopicID: saved.ID, Partition: tp.Partition}
		n, err := cuts[i].Save(ctx, to, end.Offset)
		if err == nil && n < counted[i].Saved {
			err = fmt.Errorf("partition %d has only %d of %d records; delete that topic, and run the command again", i, n, counted[i].Saved)
		}
		return err
	})
}
