package filesink

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"

	"golang.org/x/sync/errgroup"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/filesink/layout"
)

func (c *Config) logOf(store Store, tp connect.TopicPartition) commitLog {
	return commitLog{store: store, dir: path.Join(c.stateDir, layout.Escape(tp.Topic), strconv.Itoa(int(tp.Partition)))}
}

// logged returns the partitions of some topics that have a log, with one listing for each topic.
func (c *Config) logged(ctx context.Context, store Store, topics []string) (map[connect.TopicPartition]bool, error) {
	found := map[connect.TopicPartition]bool{}
	for _, topic := range topics {
		names, err := store.List(ctx, path.Join(c.stateDir, layout.Escape(topic)))
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			if n, err := strconv.ParseUint(name, 10, 31); err == nil {
				found[connect.TopicPartition{Topic: topic, Partition: int32(n)}] = true
			}
		}
	}
	return found, nil
}

func (s *sink) Resume(ctx context.Context) (map[connect.TopicPartition]int64, error) {
	topics := map[string]bool{}
	for _, p := range s.partitions {
		topics[p.Topic] = true
	}
	logged, err := s.logged(ctx, s.store, slices.Sorted(maps.Keys(topics)))
	if err != nil {
		return nil, err
	}
	err = each(s.partitions, func(p *partition) error {
		if !logged[p.TopicPartition] {
			return nil
		}
		return p.resume(ctx)
	})
	if err != nil {
		return nil, err
	}
	offsets := map[connect.TopicPartition]int64{}
	for _, p := range s.partitions {
		if p.next >= 0 {
			offsets[p.TopicPartition] = p.next
		}
	}
	return offsets, nil
}

// resume reads a partition's position, and makes sure that it is one in the topic as it is now.
func (p *partition) resume(ctx context.Context) error {
	last, err := p.log.open(ctx)
	if err != nil {
		return err
	}
	p.next = last.Next
	switch {
	case last.Next < 0 || p.topicID == "" || last.TopicID == p.topicID:
		return nil
	case last.TopicID != "":
		return fmt.Errorf("the files are from an earlier topic of this name (ID %s, now %s), whose offsets the new one repeats; %s",
			last.TopicID, p.topicID, startOverAdvice)
	}
	// The ID is stored at once, since the topic may be created anew before it has another record.
	last.TopicID = p.topicID
	return retryIfFenced(p.log.append(ctx, last))
}

const startOverAdvice = "stop the connector, set another topics.dir or move the topic's files away, and reset its offsets"

// AlterOffsets implements the function of that name of a [connect.Plugin]. It changes nothing if a
// partition is to go back while its newest files are still there, which would repeat their records.
func (c *Config) AlterOffsets(ctx context.Context, store Store, offsets map[connect.TopicPartition]int64) error {
	partitions, err := c.toAlter(ctx, store, offsets)
	if err != nil {
		return err
	}
	if err := each(partitions, func(p *partition) error { return p.checkRewind(ctx) }); err != nil {
		return err
	}
	return each(partitions, func(p *partition) error {
		if p.log.last == 0 {
			return nil // the group's offset counts
		}
		// The log is never removed, so that its numbers go on fencing a task that is left over.
		return p.log.append(ctx, &commit{Version: commitVersion, Next: p.next})
	})
}

// toAlter returns partitions whose next is the new offset.
func (c *Config) toAlter(ctx context.Context, store Store, offsets map[connect.TopicPartition]int64) ([]*partition, error) {
	if offsets == nil {
		topics, err := store.List(ctx, c.stateDir)
		if err != nil {
			return nil, err
		}
		logged, err := c.logged(ctx, store, topics)
		if err != nil {
			return nil, err
		}
		offsets = map[connect.TopicPartition]int64{}
		for tp := range logged {
			offsets[tp] = -1
		}
	}
	var partitions []*partition
	for tp, next := range offsets {
		partitions = append(partitions, &partition{TopicPartition: tp, log: c.logOf(store, tp), next: next})
	}
	return partitions, nil
}

func (p *partition) checkRewind(ctx context.Context) error {
	last, err := p.log.open(ctx)
	if err != nil || p.next >= last.Next {
		return err
	}
	for _, f := range last.Files {
		if exists, err := p.log.store.Exists(ctx, f.Path); err != nil {
			return err
		} else if exists {
			return fmt.Errorf("the records before offset %d are in files such as %s, and would be written twice; "+
				"first move away or delete the files from the new offset on, or set another topics.dir", last.Next, f.Path)
		}
	}
	return nil
}

// checkFree returns an error if a file is at the path that the next commit is to publish.
func (p *partition) checkFree(ctx context.Context, name string) error {
	exists, err := p.log.store.Exists(ctx, name)
	if err != nil || !exists {
		return err
	}
	names, err := p.log.store.List(ctx, p.log.dir)
	if err != nil {
		return err
	}
	if highestCommit(names) > p.log.last {
		return errFenced
	}
	return errors.New("the file " + name + " exists and would be replaced; it is from another connector, an earlier topic of this name, " +
		"or before the offsets were changed; set another topics.dir, or move the files from that offset on away")
}

// each calls f for some partitions at once. It starts no more calls after an error, and ends none.
func each(partitions []*partition, f func(*partition) error) error {
	g, failed := errgroup.WithContext(context.Background())
	g.SetLimit(concurrency)
	for _, p := range partitions {
		g.Go(func() error {
			if failed.Err() != nil {
				return nil
			}
			return inPartition(p.TopicPartition, f(p))
		})
	}
	return g.Wait()
}

func inPartition(tp connect.TopicPartition, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("topic %q, partition %d: %w", tp.Topic, tp.Partition, err)
}
