package replica

import (
	"errors"
	"log/slog"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/partition"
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

	mu struct {
		sync.Mutex                        // leaf
		waiting    map[string][]*log.Move // by destination; a key exists while its goroutine runs
		stopped    bool
	}
	workers sync.WaitGroup
}

// NewMover returns a Mover for the partitions of t.
func NewMover(t *Table, moves Moves, logger *slog.Logger) *Mover {
	m := &Mover{table: t, moves: moves, logger: logger}
	m.mu.waiting = make(map[string][]*log.Move)
	return m
}

// Move starts moving a replica to a data directory. If the replica is already there, any move to
// another directory is canceled. It returns LOG_DIR_NOT_FOUND if dir is not in log.dirs,
// KAFKA_STORAGE_ERROR if dir or the replica is offline, UNKNOWN_TOPIC_OR_PARTITION if there is no
// such partition, and REPLICA_NOT_AVAILABLE if this broker has no replica of it.
func (m *Mover) Move(tp ids.TopicPartition, dir string) error {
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
	m.logger.Info("moving a replica to another data directory", "partition", tp.String(), "dir", dir)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.stopped {
		return kerr.KafkaStorageError
	}
	queue, working := m.mu.waiting[dir]
	m.mu.waiting[dir] = append(queue, move)
	if !working {
		m.workers.Go(func() { m.work(dir) })
	}
	return nil
}

// Resume restarts the moves that were interrupted when the process last exited. It must be called
// once, after the table has opened its partitions.
func (m *Mover) Resume() {
	for tp, dir := range m.moves.Interrupted() {
		if err := m.Move(tp, dir); err != nil {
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
		if err := m.run(move); err != nil {
			m.abort(move, dir, err)
		}
	}
}

// abort cancels a failed move. It logs the failure, unless the move was canceled or the partition
// deleted.
func (m *Mover) abort(move *log.Move, dir string, cause error) {
	move.Cancel()
	tp := move.TopicPartition()
	if _, err := m.table.ByName([]byte(tp.Topic), tp.Partition); err != nil || errors.Is(cause, log.ErrMoveEnded) {
		return
	}
	m.logger.Error("failed to move a replica to another data directory; request the move again to retry",
		"partition", tp.String(), "dir", dir, "cause", cause)
}

func (m *Mover) next(dir string) (move *log.Move, ok bool) {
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
func (m *Mover) run(move *log.Move) error {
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
func (m *Mover) copyAndSwitch(move *log.Move) (*partition.Partition, error) {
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
func (m *Mover) copyAll(move *log.Move) (pieces int, err error) {
	for caughtUp := false; !caughtUp; pieces++ {
		if m.isStopped() {
			return 0, nil
		}
		caughtUp, err = move.Copy()
		if err != nil {
			return 0, err
		}
	}
	return pieces, nil
}

func (m *Mover) isStopped() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.stopped
}
