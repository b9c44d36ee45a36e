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

// Moves is where logs are moved between data directories; *log.Store is.
type Moves interface {
	BeginMove(tp ids.TopicPartition, dir string) (*log.Move, error)
	Interrupted() map[ids.TopicPartition]string
}

// Mover moves replicas between the data directories of this broker while they are used
// (KIP-113). Java: ReplicaAlterLogDirsManager.
//
// Goroutines: one for each directory that something is moved to, while there is work.
type Mover struct {
	table  *Table
	moves  Moves
	logger *slog.Logger

	mu struct {
		sync.Mutex                        // leaf
		waiting    map[string][]*log.Move // by the directory they go to; an entry while its goroutine runs
		stopped    bool
	}
	workers sync.WaitGroup
}

// NewMover returns a mover of the partitions of t.
func NewMover(t *Table, moves Moves, logger *slog.Logger) *Mover {
	m := &Mover{table: t, moves: moves, logger: logger}
	m.mu.waiting = make(map[string][]*log.Move)
	return m
}

// Move begins to move a replica to a data directory; it goes on being used meanwhile. Where it is there already, a
// move elsewhere is called off. Errors: 57 where dir is none of log.dirs, 56 where that or the replica
// is offline, 3 where there is no such partition and 9 where it is not here.
func (m *Mover) Move(tp ids.TopicPartition, dir string) error {
	move, err := m.moves.BeginMove(tp, dir)
	if errors.Is(err, log.ErrUnknownPartition) {
		_, known := m.table.ByName([]byte(tp.Topic), tp.Partition)
		if errors.Is(known, kerr.NotLeaderForPartition) {
			known = kerr.ReplicaNotAvailable // as kafka-reassign-partitions expects it (Java: ReplicaManager.alterReplicaLogDirs)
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

// Resume begins again the moves that the last end of the process interrupted. To be called once, when the table has the partitions.
func (m *Mover) Resume() {
	for tp, dir := range m.moves.Interrupted() {
		if err := m.Move(tp, dir); err != nil {
			m.logger.Warn("abandoned an interrupted replica move", "partition", tp.String(), "dir", dir, "cause", err)
		}
	}
}

// Stop ends the moves; the next start begins them again.
func (m *Mover) Stop() {
	m.mu.Lock()
	m.mu.stopped = true
	m.mu.Unlock()
	m.workers.Wait()
}

// work makes the moves to one directory, one after the other.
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

// abort tells of a move that failed, but not of one that was called off or whose partition was deleted.
func (m *Mover) abort(move *log.Move, dir string, cause error) {
	move.Cancel()
	tp := move.TopicPartition()
	if _, err := m.table.ByName([]byte(tp.Topic), tp.Partition); err != nil || errors.Is(cause, log.ErrMoveEnded) {
		return
	}
	m.logger.Error("failed to move a replica to another data directory; request the move again to retry", "partition", tp.String(), "dir", dir, "cause", cause)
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

// run copies until little is missing, and has the partition go on in the copy. It returns early when
// the mover stops, or the move is called off.
func (m *Mover) run(move *log.Move) error {
	p, err := m.copyAndSwitch(move)
	for errors.Is(err, log.ErrCopyOutdated) {
		p, err = m.copyAndSwitch(move)
	}
	if p == nil || err != nil {
		return err
	}
	m.table.Moved(p)
	m.logger.Info("moved a replica to another data directory", "partition", move.TopicPartition().String(), "dir", p.Log().DataDir())
	return move.Finish()
}

// moveSyncsMax is how often a copy is synced before the partition goes on in it: where the disk cannot keep up with the producers, each sync
// leaves as much to copy as the one before.
const moveSyncsMax = 5

// copyAndSwitch copies a log and returns its partition, which goes on in the copy; nil where the mover stops. A sync may take seconds, and the
// partition waits for what is left to copy and to sync at the end: until that is little, both are done again.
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

// copyAll copies until nothing is missing and returns in how many pieces; 0 where the mover stops.
func (m *Mover) copyAll(move *log.Move) (pieces int, err error) {
	for caughtUp := false; !caughtUp; pieces++ {
		if m.isStopped() {
			return 0, nil
		}
		if caughtUp, err = move.Copy(); err != nil {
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
