package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/throttle"
	"github.com/moldau/moldau/internal/kafka/balance"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

// Moves moves logs between data directories. It is implemented by *log.Store.
type Moves interface {
	BeginMove(tp ids.TopicPartition, dir string) (*log.Move, error)
	Interrupted() map[ids.TopicPartition]string
}

// A Mover moves replicas between this broker's data directories while they stay online (KIP-113).
// It copies the log in the background, and blocks the partition only for the final switch.
//
// Moves to the same directory run one at a time, on a goroutine that exits when none are left.
// Java: ReplicaAlterLogDirsManager.
type Mover struct {
	table  *Table
	moves  Moves
	logger *slog.Logger
	// requested limits all moves together. If it has no rate, planned limits the balancer's.
	requested, planned *throttle.Limiter

	mu struct {
		sync.Mutex                             // leaf
		waiting    map[string][]*job           // by destination; a key exists while its goroutine runs
		latest     map[ids.TopicPartition]*job // unfinished, or failed within failureMemory
		stopped    bool
	}
	workers sync.WaitGroup
}

// failureMemory is how long States reports a failed move.
const failureMemory = time.Minute

// MoveRates return throttles in bytes per second, as throttle.NewLimiter takes them.
type MoveRates struct {
	Requested func() int64 // replica.alter.log.dirs.io.max.bytes.per.second
	Planned   func() int64 // balancer.throttle.bytes.per.second
}

// MoveState describes the latest move of a partition.
type MoveState struct {
	Reason balance.Reason
	Err    error // nil while it is under way
	Failed time.Time
}

// A job is a move with its throttle. Mover.mu guards state.Err and state.Failed.
type job struct {
	*log.Move
	state MoveState
	pace  pace
}

// NewMover returns a Mover for the partitions of t.
func NewMover(t *Table, moves Moves, rates MoveRates, logger *slog.Logger) *Mover {
	m := &Mover{table: t, moves: moves, logger: logger}
	m.requested = throttle.NewLimiter(rates.Requested)
	m.planned = throttle.NewLimiter(rates.Planned)
	m.mu.waiting = make(map[string][]*job)
	m.mu.latest = make(map[ids.TopicPartition]*job)
	return m
}

// States returns the moves that are under way or have failed lately.
func (m *Mover) States() map[ids.TopicPartition]MoveState {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.mu.latest, func(_ ids.TopicPartition, j *job) bool {
		return j.state.Err != nil && time.Since(j.state.Failed) > failureMemory
	})
	states := make(map[ids.TopicPartition]MoveState, len(m.mu.latest))
	for tp, j := range m.mu.latest {
		states[tp] = j.state
	}
	return states
}

// Move starts moving a replica to a data directory. If the replica is already there, any move to
// another directory is canceled. It returns LOG_DIR_NOT_FOUND if dir is not in log.dirs,
// KAFKA_STORAGE_ERROR if dir or the replica is offline, UNKNOWN_TOPIC_OR_PARTITION if there is no
// such partition, and REPLICA_NOT_AVAILABLE if this broker has no replica of it.
func (m *Mover) Move(tp ids.TopicPartition, dir string) error {
	return m.begin(tp, dir, balance.Requested)
}

// Start is Move for the balancer, which learns of a failure from States.
func (m *Mover) Start(tp ids.TopicPartition, dir string, reason balance.Reason) {
	_, err := m.table.ByName([]byte(tp.Topic), tp.Partition) // only a replica that is served can switch logs
	if err == nil {
		err = m.begin(tp, dir, reason)
	}
	if err != nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.mu.latest[tp] = &job{state: MoveState{Reason: reason, Err: moveError(tp, dir, err), Failed: time.Now()}}
	}
}

func moveError(tp ids.TopicPartition, dir string, cause error) error {
	return fmt.Errorf("the move of %s to %s has failed: %w", tp, dir, cause)
}

func (m *Mover) begin(tp ids.TopicPartition, dir string, reason balance.Reason) error {
	move, err := m.moves.BeginMove(tp, dir)
	if errors.Is(err, log.ErrUnknownPartition) {
		_, known := m.table.ByName([]byte(tp.Topic), tp.Partition)
		if errors.Is(known, kerr.NotLeaderForPartition) {
			// kafka-reassign-partitions expects this error. Java:
			// ReplicaManager.alterReplicaLogDirs.
			known = kerr.ReplicaNotAvailable
		}
		return errors.Join(known, err)
	}
	if err != nil || move == nil {
		return err
	}
	m.logger.Info("moving a replica to another data directory", "partition", tp.String(), "dir", dir, "reason", string(reason))
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.stopped {
		return kerr.KafkaStorageError
	}
	queue, working := m.mu.waiting[dir]
	m.mu.latest[tp] = &job{Move: move, state: MoveState{Reason: reason}}
	m.mu.waiting[dir] = append(queue, m.mu.latest[tp])
	if !working {
		m.workers.Go(func() { m.work(dir) })
	}
	return nil
}

// Resume restarts the moves that were interrupted when the process last exited. It must be called
// once, after the table has opened its partitions.
func (m *Mover) Resume(reason func(ids.TopicPartition) balance.Reason) {
	for tp, dir := range m.moves.Interrupted() {
		if err := m.begin(tp, dir, reason(tp)); err != nil {
			m.logger.Warn("abandoned an interrupted replica move",
				"partition", tp.String(), "dir", dir, "cause", err)
		}
	}
}

// Stop interrupts all moves. They are resumed after the next start.
func (m *Mover) Stop() {
	m.mu.Lock()
	m.mu.stopped = true
	m.mu.Unlock()
	m.workers.Wait()
}

// work runs the moves to one directory, one at a time.
func (m *Mover) work(dir string) {
	for {
		move, ok := m.next(dir)
		if !ok {
			return
		}
		err := m.run(move)
		if err != nil {
			err = m.abort(move, dir, err)
		}
		m.ended(move, err)
	}
}

// abort cancels a failed move. It returns the failure, unless the move was canceled or the partition
// deleted.
func (m *Mover) abort(move *job, dir string, cause error) error {
	move.Cancel()
	tp := move.TopicPartition()
	if _, err := m.table.ByName([]byte(tp.Topic), tp.Partition); err != nil || errors.Is(cause, log.ErrMoveEnded) {
		return nil
	}
	return moveError(tp, dir, cause)
}

// ended forgets a move, or keeps its failure for States.
func (m *Mover) ended(move *job, failure error) {
	tp := move.TopicPartition()
	if failure != nil {
		m.logger.Error("failed to move a replica to another data directory; only the balancer's moves are retried without a new request",
			"partition", tp.String(), "cause", failure)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if failure != nil {
		move.state.Err = failure
		move.state.Failed = time.Now()
	} else if m.mu.latest[tp] == move {
		delete(m.mu.latest, tp)
	}
}

func (m *Mover) next(dir string) (move *job, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	queue := m.mu.waiting[dir]
	if len(queue) == 0 || m.mu.stopped {
		delete(m.mu.waiting, dir)
		return nil, false
	}
	m.mu.waiting[dir] = queue[1:]
	return queue[0], true
}

// run copies the log, and switches the partition to the copy. It returns early if the mover stops
// or the move is canceled.
func (m *Mover) run(move *job) error {
	p, err := m.copyAndSwitch(move)
	for errors.Is(err, log.ErrCopyOutdated) {
		p, err = m.copyAndSwitch(move)
	}
	if p == nil || err != nil {
		return err
	}
	m.table.Moved(p)
	m.logger.Info("moved a replica to another data directory",
		"partition", move.TopicPartition().String(), "dir", p.Log().DataDir())
	return move.Finish()
}

// moveSyncsMax limits how often the copy is fsynced before the switch. If the disk cannot keep up
// with the producers, each fsync leaves as much to copy as the previous one.
const moveSyncsMax = 5

// copyAndSwitch copies a log, switches its partition to the copy, and returns the partition, or nil
// if the mover stops. The switch blocks the partition while the remainder is copied and fsynced,
// and an fsync can take seconds. So it first repeats both steps until the remainder is small.
func (m *Mover) copyAndSwitch(move *job) (*partition.Partition, error) {
	for syncs := 0; ; syncs++ {
		pieces, err := m.copyAll(move)
		if pieces == 0 || err != nil {
			return nil, err
		}
		if syncs > 0 && pieces == 1 || syncs == moveSyncsMax {
			break
		}
		if err := move.Sync(); err != nil {
			return nil, err
		}
	}
	p, err := m.table.ByName([]byte(move.TopicPartition().Topic), move.TopicPartition().Partition)
	if err != nil {
		return nil, err
	}
	return p, p.ReplaceLog(move.Switch)
}

// copyAll copies until the copy has caught up. It returns the number of pieces copied, or 0 if the
// mover stops.
func (m *Mover) copyAll(move *job) (pieces int, err error) {
	for caughtUp := false; !caughtUp; pieces++ {
		if goOn, err := m.awaitTurn(move); !goOn {
			return 0, err
		}
		caughtUp, err = move.Copy()
		if err != nil {
			return 0, err
		}
	}
	return pieces, nil
}

// awaitTurn waits until the throttle allows a step. It returns false if the move fails or the mover stops.
func (m *Mover) awaitTurn(move *job) (bool, error) {
	for !m.isStopped() {
		copied, left, err := move.Progress()
		if err != nil {
			return false, err
		}
		move.pace.limiter = m.requested
		if !m.requested.Limits() && move.state.Reason != balance.Requested {
			move.pace.limiter = m.planned
		}
		wait, err := move.pace.next(time.Now(), copied, left)
		if wait == 0 {
			return err == nil, err
		}
		time.Sleep(wait) // a fraction of a second
	}
	return false, nil
}

func (m *Mover) isStopped() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.stopped
}
