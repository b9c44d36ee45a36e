package markers

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

// commitTimeout is how long a marker waits for the in-sync replicas before REQUEST_TIMED_OUT. It is
// below attemptTimeout, so that responses that queue behind a slow one still reach their senders.
const commitTimeout = 3 * time.Second

// Writer writes markers to the partitions that this broker leads.
type Writer struct {
	Partitions runtime.Partitions
	// Coordinator returns the runtime of an internal topic, and nil for any other. A coordinator
	// appends the markers of its partitions itself, so that its state follows them.
	Coordinator func(topic string) *runtime.Runtime
	Lease       partition.Lease
}

// Write appends a marker to each partition, and calls done once with the outcome of each: nil if
// the marker is committed. done may run on any goroutine, and must not block.
func (w *Writer) Write(m *runtime.Marker, partitions []ids.TopicPartition, done func(errs []error)) {
	errs := make([]error, len(partitions))
	var pending atomic.Int32 // the coordinators' markers, and one for all the others
	pending.Store(1)
	finish := func() {
		if pending.Add(-1) == 0 {
			done(errs)
		}
	}
	var wait *partition.CommitWait
	var awaited []int // the index in partitions of each append in wait
	committed := func() {
		for n, i := range awaited {
			errs[i] = wait.Err(n)
		}
		wait.Reset() // stops its timer
		finish()
	}
	wait = partition.NewCommitWait(w.Lease, committed)
	for i, tp := range partitions {
		if c := w.Coordinator(tp.Topic); c != nil {
			pending.Add(1)
			c.Request(tp.Partition, m, false, func(_ any, err error) {
				errs[i] = asLeaderError(err)
				finish()
			})
		} else if errs[i] = w.append(wait, m, tp); errs[i] == nil {
			awaited = append(awaited, i)
		} else if errors.Is(errs[i], partition.ErrLinkedMarker) {
			errs[i] = nil
		}
	}
	if wait.Register() {
		committed()
	} else {
		wait.Await(commitTimeout)
	}
}

func (w *Writer) append(wait *partition.CommitWait, m *runtime.Marker, tp ids.TopicPartition) error {
	p, err := w.Partitions.ByName([]byte(tp.Topic), tp.Partition)
	if err == nil {
		err = p.Writable(partition.AcksAll, w.Lease)
	}
	if err != nil {
		return err
	}
	appended, unsynced, err := p.AppendUnsynced(m.Build(time.Now().UnixMilli()), partition.AcksAll, log.TxnGuard{EpochPerTxn: m.EpochPerTxn})
	if err != nil {
		return err
	}
	if unsynced {
		p.Log().RequestSync()
	}
	wait.Add(p, appended)
	return nil
}

// asLeaderError turns the errors of a coordinator that is not ready into the one that senders of
// markers expect.
func asLeaderError(err error) error {
	if errors.Is(err, kerr.NotCoordinator) || errors.Is(err, kerr.CoordinatorLoadInProgress) || errors.Is(err, kerr.CoordinatorNotAvailable) {
		return fmt.Errorf("%w (%v)", kerr.NotLeaderForPartition, err)
	}
	return err
}
