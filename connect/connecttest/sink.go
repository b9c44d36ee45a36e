package connecttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/kithook"
	"github.com/moldau/moldau/internal/connect/plugins"
)

// A SinkSystem is what a sink writes to in one subtest.
type SinkSystem struct {
	// Config is the connector's. Records come from the first of its topics, by default "test".
	Config map[string]string
	// ClientOptions are for a connector that uses the worker's Kafka cluster.
	ClientOptions []kgo.Opt

	// Record returns the record of an item, from 0 to 59. Its partition and origin are filled in, and
	// its topic and timestamp if they are zero. No item may replace another in the system.
	Record func(item int) connect.Record
	// Invalid, if not nil, returns a record that the sink must reject.
	Invalid func(item int) connect.Record
	// Read returns the items that the system durably has, in any order, each as often as it is there.
	// It is called after every Flush and Resume.
	Read func(ctx context.Context) (items []int, err error)
	// ExactlyOnce says that Read must never return an item twice.
	ExactlyOnce bool
	// Outage, if not nil, makes the system unavailable until the function that it returns is called,
	// which happens on another goroutine.
	Outage func() (end func())
}

const sinkItems, sinkPartitions = 60, 3

var sinkScenarios = []scenario{
	{name: "steady", steady: true},
	{name: "restart at every commit", restarts: true},
	{name: "crashes", crashes: true},
	{name: "task count", crashes: true, rescales: true},
	{name: "rejected records", crashes: true, rejects: true},
	{name: "outage", outage: true},
}

// TestSink tests a sink connector. Each subtest calls setup, which must return a system with no
// traces of another subtest, and may call t.Parallel.
//
// The sink gets three partitions, whose offsets have gaps. Tasks crash before a flush, between a
// flush and its commit, and in calls whose context has ended; their successors get the records
// since the last commit, or since the offsets of [connect.Resumer]. Partitions move between tasks,
// Reject succeeds and fails, and the system has an outage. Every item before an offset that is
// committed or resumed at must be in the system, or rejected. A [connect.Holder] may hold the last
// items for ever, but must be configured to let some go. After the plugin's AlterOffsets has reset
// all offsets, Resume must return none.
func TestSink(t *testing.T, plugin connect.Plugin, setup func(t *testing.T) SinkSystem) {
	t.Helper()
	if err := checkPlugin(plugin, plugins.Sink); err != nil {
		t.Fatal(err)
	}
	for _, s := range sinkScenarios {
		kithook.Run(t, s.name, func(t *testing.T) {
			system := setup(t)
			if s.outage && system.Outage == nil || s.rejects && system.Invalid == nil {
				t.Skip("the system has no function for this subtest")
			}
			subtest(t, s, plugin, func(r *run) error { return runSink(r, system) })
		})
	}
}

// A partition stands in for a topic's, and for the group's offset in it.
type partition struct {
	connect.TopicPartition
	entries []*entry
	// next is the offset to deliver next, and durable the highest that was committed or resumed at.
	next, committed, durable int64
}

type entry struct {
	item    int
	record  connect.Record
	invalid bool
	// tolerated says whether Reject succeeds, and rejected whether it has.
	tolerated, rejected bool
}

// rest returns the entries that are still to be delivered.
func (p *partition) rest() []*entry {
	i, _ := slices.BinarySearchFunc(p.entries, p.next, func(e *entry, next int64) int { return cmp.Compare(e.record.Origin.Offset, next) })
	return p.entries[i:]
}

type sinkRun struct {
	*run
	system     SinkSystem
	partitions []*partition
	tasks      []*sinkTask
	delivered  int
	available  sync.WaitGroup // is waited for to outlast the outage

	mu        sync.Mutex // guards the entries' and the tasks' state that Reject uses
	badReject error
}

func runSink(base *run, system SinkSystem) (err error) {
	if system.Record == nil || system.Read == nil {
		return errors.New("the SinkSystem needs Record and Read")
	}
	raw := map[string]string{"topics": "test"}
	maps.Copy(raw, system.Config)
	if err := base.configure(raw, system.ClientOptions); err != nil {
		return err
	}
	r := &sinkRun{run: base, system: system}
	defer func() {
		r.available.Wait()
		err = cmp.Or(err, r.closeAll())
		r.mu.Lock()
		defer r.mu.Unlock()
		err = cmp.Or(r.badReject, err)
	}()
	if err = r.fill(append(r.connector.Config.List("topics"), "test")[0]); err == nil {
		err = r.rebalance()
	}
	for err == nil && !r.finished() {
		err = cmp.Or(r.step(), r.stalled("the sink let no offset be committed"))
	}
	if err != nil {
		return err
	}
	// Close must not take back what was committed.
	if err := cmp.Or(r.closeAll(), r.verify()); err != nil || !r.steady || r.plugin.AlterOffsets == nil {
		return err
	}
	return r.checkAlterOffsets()
}

func (r *sinkRun) fill(topic string) error {
	for i := range int32(sinkPartitions) {
		r.partitions = append(r.partitions, &partition{TopicPartition: connect.TopicPartition{Topic: topic, Partition: i}})
	}
	for item := range sinkItems {
		p, e := r.partitions[item%sinkPartitions], &entry{item: item, invalid: r.rejects && item%7 == 4, tolerated: item%2 == 1}
		if e.invalid {
			e.record = r.system.Invalid(item)
		} else {
			e.record = r.system.Record(item)
		}
		// Transactions and compaction leave gaps, and retention moves the start.
		n := int64(len(p.entries))
		e.record.Origin = connect.Origin{TopicPartition: p.TopicPartition, Offset: 7*int64(p.Partition) + n + n/4}
		e.record.Topic, e.record.Partition = cmp.Or(e.record.Topic, topic), new(p.Partition)
		if e.record.Timestamp.IsZero() {
			e.record.Timestamp = time.Date(2025, 1, 1, 0, 0, item, 0, time.UTC)
		}
		if err := checkRecord(e.record); err != nil && !e.invalid {
			return fmt.Errorf("the test's record for item %d is invalid: %w", item, err)
		}
		p.entries = append(p.entries, e)
	}
	return nil
}

// finished reports whether all items are delivered and flushed, and some committed.
func (r *sinkRun) finished() bool {
	return !slices.ContainsFunc(r.partitions, func(p *partition) bool { return len(p.rest()) > 0 }) &&
		!slices.ContainsFunc(r.tasks, func(t *sinkTask) bool { return t.unflushed }) &&
		slices.ContainsFunc(r.partitions, func(p *partition) bool { return p.committed > p.entries[0].record.Origin.Offset })
}

// step gives a task some records, and then decides what becomes of it.
func (r *sinkRun) step() error {
	t := r.tasks[r.random.IntN(len(r.tasks))]
	entries := r.take(t)
	if before := r.delivered; r.outage && before < sinkItems/2 && before+len(entries) >= sinkItems/2 {
		r.beginOutage()
	}
	r.delivered += len(entries)
	if len(entries) == 0 {
		time.Sleep(retryPause / 5) // for a sink that holds records for some time
		return r.replace(t, r.commit(r.ctx, t, true))
	}
	if n, due := r.fault(); due {
		return r.crash(t, entries, n)
	}
	err := r.put(r.ctx, t, entries)
	if err != nil || r.random.IntN(2) == 0 {
		return r.replace(t, err)
	}
	if err := r.commit(r.ctx, t, true); err != nil || !r.restarts || r.faults >= 2*faultsMax {
		return r.replace(t, err)
	}
	r.faults++
	return r.restart(t)
}

// take returns the next entries of some of a task's partitions, as one poll of a consumer does.
func (r *sinkRun) take(t *sinkTask) (entries []*entry) {
	for _, i := range r.random.Perm(len(t.partitions)) {
		if rest := t.partitions[i].rest(); len(entries) == 0 || r.random.IntN(2) == 0 {
			entries = append(entries, rest[:min(1+r.random.IntN(4), len(rest))]...)
		}
	}
	return entries
}

func (r *sinkRun) beginOutage() {
	r.log.Info("an outage begins")
	end := r.system.Outage()
	r.available.Go(func() {
		time.Sleep(outageTime)
		end()
		r.log.Info("the outage has ended")
	})
}

// crash ends a task in the n-th way, at its next records.
func (r *sinkRun) crash(t *sinkTask, entries []*entry, n int) error {
	ctx, cancel := context.WithCancel(r.ctx)
	defer cancel()
	const beforeCommit, beforeFlush, inPut, inFlush, shutdown = 1, 2, 3, 4, 0
	how := n % 5
	r.log.Info("the task is going to end", "task", t.id, "at", [...]string{"a shutdown", "a lost commit", "a missing flush", "a cancelled Put", "a cancelled Flush"}[how])
	if how == inPut {
		cancel()
	}
	err := r.put(ctx, t, entries)
	if how == inFlush {
		cancel()
	}
	if how == shutdown {
		t.cancel() // which a worker does before the last flush
	}
	if err == nil && how != beforeFlush {
		err = r.commit(ctx, t, how != beforeCommit)
	}
	if err != nil && (isViolation(err) || ctx.Err() == nil && t.ctx.Err() == nil) {
		return r.replace(t, err)
	}
	if r.rescales {
		return r.rebalance()
	}
	return r.restart(t)
}

// replace restarts a task that has failed, if it had a reason to.
func (r *sinkRun) replace(t *sinkTask, err error) error {
	if err == nil || !errors.Is(err, errNotTolerated) && !r.tolerate(err) {
		return err
	}
	return r.restart(t)
}

// verify compares the system with the offsets.
func (r *sinkRun) verify() error {
	r.available.Wait()
	items, err := r.system.Read(r.ctx)
	if err != nil {
		return violation{fmt.Errorf("reading the system: %w", err)}
	}
	var copies [sinkItems]int
	for _, item := range items {
		if item < 0 || item >= sinkItems {
			return violation{fmt.Errorf("the system has item %d, which the sink was never given", item)}
		}
		if copies[item]++; copies[item] > 1 && r.system.ExactlyOnce {
			return violation{fmt.Errorf("the system has item %d twice, although the test has ExactlyOnce", item)}
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range r.partitions {
		for _, e := range p.entries {
			if at := e.record.Origin.Offset; at < p.durable && !e.rejected && (copies[e.item] == 0 || e.invalid) {
				return violation{fmt.Errorf("item %d is lost: it has offset %d of partition %d, which would resume at %d, but it is neither in the system nor rejected",
					e.item, at, p.Partition, p.durable)}
			}
		}
	}
	return nil
}
