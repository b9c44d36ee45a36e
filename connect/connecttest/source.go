package connecttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/kithook"
	"github.com/moldau/moldau/internal/connect/plugins"
)

// A SourceSystem is what a source reads in one subtest. Write and Outage are called from a goroutine
// of their own, while the source runs.
type SourceSystem struct {
	// Config is the connector's. A small batch size gives more places at which to restart it.
	Config map[string]string
	// ClientOptions are for a connector that uses the worker's Kafka cluster.
	ClientOptions []kgo.Opt

	// Present is the number of items that the system has at the start.
	Present int
	// Write, if not nil, adds an item. It is called for the 40 items after those present, in order,
	// once the source has been polled. If items are pushed to the source, Write sends one until the
	// source acknowledges it or ctx ends. An error fails the test.
	Write func(ctx context.Context, item int) error
	// Item returns the item of a record, or false for a record that stands for none, such as a
	// heartbeat.
	Item func(r connect.Record) (item int, ok bool)
	// Outage, if not nil, makes the system unavailable until the function that it returns is called.
	Outage func() (end func())
	// SnapshotTable, for a [connect.Snapshotter], is the table that holds all items. A snapshot of it
	// must send each of them again, although the task crashes after the request is stored.
	SnapshotTable string
}

// writtenItems is how many items are added through Write.
const writtenItems = 40

var sourceScenarios = []scenario{
	{name: "steady", steady: true},
	{name: "restart at every offset", restarts: true},
	{name: "crashes", crashes: true},
	{name: "crashes without transactions", crashes: true, atLeastOnce: true},
	{name: "task count", crashes: true, rescales: true},
	{name: "dry run", dryRun: true},
	{name: "outage", outage: true},
}

// TestSource tests a source connector. Each subtest calls setup, which must return a system with no
// traces of another subtest, and may call t.Parallel.
//
// Tasks are restarted at every stored offset, with offsets that have been through JSON. They crash
// with batches unacknowledged, with batches stored but reported as failed, and after partial
// batches. Their number changes, a dry run comes between them, and the system has an outage. Every
// item must be stored, and only once if the plugin has ExactlyOnce. Records and offsets must be
// valid, and must not change after Poll.
func TestSource(t *testing.T, plugin connect.Plugin, setup func(t *testing.T) SourceSystem) {
	t.Helper()
	if err := checkPlugin(plugin, plugins.Source); err != nil {
		t.Fatal(err)
	}
	for _, s := range sourceScenarios {
		kithook.Run(t, s.name, func(t *testing.T) {
			system := setup(t)
			if s.outage && system.Outage == nil {
				t.Skip("the system has no Outage function")
			}
			subtest(t, s, plugin, func(r *run) error { return runSource(r, system) })
		})
	}
}

// A sourceRun polls its tasks concurrently, and does all else on one goroutine.
type sourceRun struct {
	*run
	system SourceSystem
	topics *topics
	tasks  []*sourceTask
	polled chan *sourceTask // has room for every task
	// demand paces the writer: each poll allows a few more items.
	demand  chan int
	repeats bool // items may come twice
}

func runSource(base *run, system SourceSystem) (err error) {
	items := system.Present
	if system.Write != nil {
		items += writtenItems
	}
	if system.Item == nil || items <= 0 {
		return errors.New("the SourceSystem needs Item, and Write or Present")
	}
	if err := base.configure(system.Config, system.ClientOptions); err != nil {
		return err
	}
	r := &sourceRun{run: base, system: system, topics: newTopics(items), polled: make(chan *sourceTask, tasksMax), demand: make(chan int, 3)}
	ctx, cancel := context.WithCancel(r.ctx)
	written, writeErr := make(chan struct{}), error(nil)
	go func() {
		defer close(written)
		writeErr = r.write(ctx, items)
	}()
	defer func() {
		cancel()
		err = cmp.Or(err, r.stopAll(lost))
		<-written
	}()

	err = r.rebalance(lost)
	for writing := true; err == nil && (writing || len(r.topics.missing()) > 0); {
		select {
		case <-written:
			if writing = false; writeErr != nil {
				return writeErr
			}
		default:
		}
		if err = r.step(); err == nil {
			err = r.stalled(fmt.Sprintf("items %v are missing, and nothing new was stored", r.topics.missing()))
		}
	}
	if err != nil {
		return err
	}
	if err := r.checkEnd(); err != nil || !r.steady || system.SnapshotTable == "" {
		return err
	}
	return r.checkSnapshot()
}

// write adds the items, with the outage halfway through them.
func (r *sourceRun) write(ctx context.Context, items int) error {
	for item, allowed := r.system.Present, 0; ctx.Err() == nil; item, allowed = item+1, allowed-1 {
		if allowed == 0 {
			select {
			case allowed = <-r.demand:
			case <-ctx.Done():
				return nil
			}
		}
		if r.outage && item == (r.system.Present+items)/2 {
			r.log.Info("an outage begins")
			end := r.system.Outage()
			time.Sleep(outageTime)
			end()
			r.log.Info("the outage has ended")
		}
		if item == items {
			break
		}
		if err := r.system.Write(ctx, item); err != nil {
			return fmt.Errorf("writing item %d: %w", item, err)
		}
	}
	return nil
}

// step waits for a poll, and then decides what becomes of its task.
func (r *sourceRun) step() error {
	t := <-r.polled
	t.polling = false
	select {
	case r.demand <- 1 + r.random.IntN(6):
	default:
	}
	if t.err != nil {
		if !r.tolerate(t.err) {
			return t.err
		} else if !connect.IsRetriable(t.err) {
			return r.restart(t, lost)
		}
		r.poll(t)
		return nil
	}
	if err := r.accept(t); err != nil {
		return err
	}
	if t.idle = len(t.batch.Records) == 0; t.idle {
		time.Sleep(time.Millisecond) // for a source that does not wait
	} else if n, due := r.fault(); due && r.rescales {
		return r.rebalance(ending(n % endings))
	} else if due {
		return r.restart(t, ending(n%endings))
	}
	return r.proceed(t)
}

// proceed commits a task's batches, now or later, and goes on with it or with its successor.
func (r *sourceRun) proceed(t *sourceTask) error {
	before := len(r.topics.missing())
	if t.idle || !r.crashes || r.random.IntN(2) == 0 {
		if err := r.commit(t, nil); err != nil {
			return err
		}
	}
	switch advanced := len(r.topics.missing()) < before; {
	case advanced && r.restarts:
		return r.restart(t, clean)
	case advanced && r.dryRun:
		r.dryRun = false
		if err := cmp.Or(r.stopAll(clean), r.preview()); err != nil {
			return err
		}
		return r.rebalance(clean)
	}
	r.poll(t)
	return nil
}

// checkEnd restarts the tasks at the last offsets, to see that they repeat nothing.
func (r *sourceRun) checkEnd() error {
	r.restarts, r.crashes, r.dryRun, r.faults = false, false, false, faultsMax
	err := r.rebalance(clean)
	for start := time.Now(); err == nil && time.Since(start) < 2*time.Second; {
		if !slices.ContainsFunc(r.tasks, func(t *sourceTask) bool { return !t.idle }) && time.Since(start) > 100*time.Millisecond {
			break
		}
		err = r.step()
	}
	return cmp.Or(err, r.stopAll(clean))
}
