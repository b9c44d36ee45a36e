package cluster

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

const (
	table = "table"
	// cleanerHold is the config with which tests keep a side from compacting.
	cleanerHold = "min.compaction.lag.ms"
	aDay        = "86400000"
	// nudgePause keeps the table small while a test waits for a link's next round.
	nudgePause = 100 * time.Millisecond
)

var (
	eagerCleaner = embedded.Config("log.cleaner.backoff.ms", "50")
	fillers      atomic.Int64
)

// newCompactingSite returns a site that compacts its table as soon as it can.
func newCompactingSite(t *testing.T, deleteRetentionMs string, opts ...embedded.Option) *site {
	return newSite(t, append(opts, eagerCleaner, embedded.Topic(table, 1, "cleanup.policy=compact", "segment.ms=20",
		"min.cleanable.dirty.ratio=0", "delete.retention.ms="+deleteRetentionMs))...)
}

// put writes each "key=value", or "key=" for a tombstone, to the table in a batch of its own.
func put(t *testing.T, client *kgo.Client, pairs ...string) {
	t.Helper()
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		r := &kgo.Record{Topic: table, Key: []byte(key), Value: append([]byte(nil), value...)}
		testclient.Must(t, client.ProduceSync(t.Context(), r).FirstErr())
	}
}

// nudge writes a key that never repeats, so that segments roll and cleaners have something to do.
func (s *site) nudge() {
	put(s.t, s.Client, fmt.Sprintf("filler%d=x", fillers.Add(1)))
	time.Sleep(nudgePause)
}

// offsets returns those of the table's records and markers, aborted or not.
func (s *site) offsets() (all []int64) {
	s.t.Helper()
	wait.NoError(s.t, func() error {
		starts, ends, err := s.bounds(table, false)
		if err != nil {
			return err
		}
		all = nil
		reader := kclient.Reader{Client: s.Client, Topic: table, Markers: true}
		return reader.Read(s.t.Context(), starts[0], ends[0], func(r *kgo.Record) error {
			all = append(all, r.Offset)
			return nil
		})
	})
	return all
}

// awaitRemoved nudges the writer until compaction has removed offsets from the table of s.
func (s *site) awaitRemoved(writer *site, offsets ...int64) {
	s.t.Helper()
	wait.For(s.t, fmt.Sprint("the removal of ", offsets), func() error {
		has := s.offsets()
		if !slices.ContainsFunc(offsets, func(o int64) bool { return slices.Contains(has, o) }) {
			return nil
		}
		writer.nudge()
		return fmt.Errorf("the table has %v", has)
	})
}

func (s *site) tableEnd() (end int64) {
	s.t.Helper()
	wait.NoError(s.t, func() error {
		_, ends, err := s.bounds(table, false)
		if err == nil {
			end = ends[0]
		}
		return err
	})
	return end
}

func awaitCopied(source, target *site) {
	source.t.Helper()
	end := source.tableEnd()
	wait.Until(source.t, "the copy has caught up", func() bool { return target.tableEnd() >= end })
}

func (s *site) holdCleaner(ms string) {
	s.t.Helper()
	s.setConfig(table, cleanerHold, &ms)
	s.awaitConfig(table, cleanerHold, ms)
}

// pausedCopy returns a site that has copied the table so far, and paused. Its own cleaner is held.
func pausedCopy(source *site) *site {
	target := newSite(source.t)
	spec := specFor(source)
	spec.TopicConfigs = map[string]string{cleanerHold: aDay}
	target.link(spec)
	awaitCopied(source, target)
	target.do(linkapi.Command{Op: linkapi.OpPause})
	return target
}

func TestGapWithoutALostTombstoneIsChecked(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source := newCompactingSite(t, "1")
		put(t, source.Client, "a=1", "b=1")
		target := pausedCopy(source)
		put(t, source.Client, "a=2", "a=3", "c=1", "c=")
		source.awaitRemoved(source, 0, 2, 4, 5)
		if behind := target.mustVerify().Behind; behind < 4 {
			t.Fatalf("the copy is %d offsets behind", behind)
		}

		target.do(linkapi.Command{Op: linkapi.OpResume})
		target.do(linkapi.Command{Op: linkapi.OpPromote})
		if verified := target.mustVerify(); verified.Compacted != 1 || verified.Behind != 0 {
			t.Fatalf("got %+v", verified)
		}
	})
}

func TestLostTombstoneStopsTheTopic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source := newCompactingSite(t, "1")
		put(t, source.Client, "a=1", "b=1")
		target := pausedCopy(source)
		put(t, source.Client, "b=")
		source.awaitRemoved(source, 1, 2)
		const difference = "partition 0 has a key at offset 1 that is live here, and gone on the source"
		mustSay(t, target.verify().Differences, difference)

		target.do(linkapi.Command{Op: linkapi.OpResume})
		_, err := target.try(linkapi.Command{Op: linkapi.OpPromote})
		mustSay(t, err, "nothing is promoted", "stopped")
		mustSay(t, target.awaitState(table, linkapi.Stopped).Problem, difference, "delete the topic here", "moldau link resume --force")
		target.do(linkapi.Command{Op: linkapi.OpResume})
		target.awaitState(table, linkapi.Stopped)

		target.do(linkapi.Command{Op: linkapi.OpResume, Force: true})
		target.do(linkapi.Command{Op: linkapi.OpPromote})
		mustSay(t, target.values(table), "0@1=1")
	})
}

func TestLostMarkerStopsTheTopicEvenWithForce(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		// A cleaner keeps the last marker of a producer until that has expired.
		source := newCompactingSite(t, "1", embedded.Config("producer.id.expiration.ms", "1000"),
			embedded.Config("producer.id.expiration.check.interval.ms", "100"))
		open := source.begin("open")
		put(t, open, "a=1")
		target := pausedCopy(source)
		end(t, open, kgo.TryAbort)
		source.awaitRemoved(source, 0, 1)
		const difference = "partition 0 has a transaction open since offset 0 whose marker the source has purged"
		mustSay(t, target.verify().Differences, difference)

		for _, force := range []bool{false, true} {
			target.do(linkapi.Command{Op: linkapi.OpResume, Force: force})
			mustSay(t, target.awaitState(table, linkapi.Stopped).Problem, difference, "moldau link failover")
		}
	})
}

func TestCleanerNeverRunsAheadOfTheSource(t *testing.T) {
	t.Parallel()
	t.Run("replicated", func(t *testing.T) {
		virtual.Parallel(t, func(t *testing.T) {
			testCleanerFollows(t, 3, false)
		})
	})
	t.Run("tiered", func(t *testing.T) {
		virtual.Parallel(t, func(t *testing.T) {
			testCleanerFollows(t, 1, true)
		})
	})
}

func testCleanerFollows(t *testing.T, nodes int, tiered bool) {
	source := newCompactingSite(t, aDay)
	spec := specFor(source)
	spec.Replicas = nodes
	spec.Configs.Exclude = []string{cleanerHold}
	opts := []embedded.Option{eagerCleaner, embedded.Nodes(nodes)}
	if tiered {
		opts = append(opts, embedded.TieredStorage())
		spec.TopicConfigs = map[string]string{"remote.storage.enable": "true", "local.retention.ms": "1"}
	}
	target := newSite(t, opts...)
	target.link(spec)
	target.holdCleaner(aDay)
	put(t, source.Client, "a=1", "a=2")
	awaitCopied(source, target)
	source.awaitRemoved(source, 0)

	// Unless it is limited, the cleaning that removes a=1 removes b=1 too.
	source.holdCleaner(aDay)
	kept := source.tableEnd()
	put(t, source.Client, "b=1", "b=2")
	wait.Until(t, "both values are in closed segments", func() bool {
		source.nudge()
		starts, _ := target.Admin.ListLocalLogStartOffsets(t.Context(), table)
		return target.tableEnd() > kept+10 && (!tiered || starts[table][0].Offset > kept+1)
	})
	target.holdCleaner("0")
	for node := 1; node <= nodes; node++ { // each replica leads at some time
		target.awaitRemoved(source, 0)
		if has := target.offsets(); !slices.Contains(has, kept) {
			t.Fatalf("the source still has offset %d, and the target has only %v", kept, has)
		}
		testclient.Must(t, target.Crash(node))
		testclient.Must(t, target.Restart(t.Context(), node))
	}
	target.mustVerify()
	source.holdCleaner("0")
	target.awaitRemoved(source, kept)

	source.holdCleaner(aDay)
	kept = source.tableEnd()
	put(t, source.Client, "c=1", "c=2")
	target.do(linkapi.Command{Op: linkapi.OpPromote})
	target.awaitRemoved(target, kept)
	target.mustVerify()
}

func TestAbortedRecordsAndTombstonesAreCleanedWithoutRepeatedKeys(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source, target := newCompactingSite(t, "1"), newSite(t, eagerCleaner)
		source.holdCleaner(aDay)
		aborted := source.begin("aborted")
		put(t, aborted, "a=1")
		end(t, aborted, kgo.TryAbort)
		wait.Until(t, "the marker is written", func() bool { return source.tableEnd() == 2 })
		target.link(specFor(source))
		awaitCopied(source, target)
		source.holdCleaner("0")
		target.awaitRemoved(source, 0)

		source.holdCleaner(aDay)
		tombstone := source.tableEnd()
		put(t, source.Client, "b=")
		awaitCopied(source, target)
		source.holdCleaner("0")
		wait.Until(t, "the tombstone is purged here", func() bool { // that takes two cleanings, each with new evidence
			put(t, source.Client, fmt.Sprintf("filler%d=", fillers.Add(1)))
			time.Sleep(nudgePause)
			return !slices.Contains(target.offsets(), tombstone)
		})
	})
}
