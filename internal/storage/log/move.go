package log

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// MoveStepBytes is how much a move copies in one step, unless a single batch is larger.
const MoveStepBytes = 1 << 20

// moveReserves is how many times the size of the reserve a move leaves free on its target.
const moveReserves = 2

// switchWaitMax limits how long a promoted future replica waits for a file descriptor. Meanwhile
// the partition is unavailable and metadata is not applied, and the other controllers consider a
// node unreachable after three seconds (ADR 0023).
const switchWaitMax = 2 * time.Second

// ErrMoveEnded is returned if the move was canceled or its partition was deleted.
var ErrMoveEnded = errors.New("the move has ended")

// ErrCopyOutdated is returned by Switch if the source log was truncated after it was copied. The
// move continues, but Copy must catch up again before the next Switch.
var ErrCopyOutdated = errors.New("the log was truncated after it was copied")

// Move transfers a partition's log to another data directory (KIP-113). It copies the source log to
// a future replica, TOPIC-PARTITION.UNIQUE-future, while the source stays in use.
//
// The caller repeats Copy until it has caught up and calls Sync. It then blocks appends and calls
// Switch, which promotes the future replica to be the partition's log. Finish deletes the source.
// These four methods must be called from one goroutine. Cancel may be called from any.
//
// The rename in Switch is the commit point. After a crash before it, Open discards the future
// replica, and Store.Interrupted reports the move so that it can be restarted. After a later crash,
// marker files show which of the two directories to keep; see move_markers.go.
type Move struct {
	store *Store
	from  *Log
	to    *dataDir
	// future is the future replica. It is set before the move is added to the store, which takes it
	// offline if its directory fails.
	future *Log

	// resumeCleaning allows compaction of the source again. It is paused during the move, because
	// the future replica would miss a tombstone that was removed after the record it deletes had
	// been copied. It is called once, when the move leaves the store.
	resumeCleaning func()

	// mu is held for every step except the sync in Sync, so once Cancel returns, only that sync can
	// still use the future replica. It is acquired before Store.mu and all locks of both logs.
	mu struct {
		sync.Mutex
		hasStartOffset bool // the future replica's first offset has been set
		// truncations is the source's truncation count when copying began. If the count has
		// changed, the future replica may hold records that the source no longer has.
		truncations    uint64
		targetRecorded bool // the source has its moveTargetFile
		switched       *Log // the promoted future replica; nil before Switch
		ended          bool
		buf            []byte
	}
}

// MoveInfo describes a move in progress.
type MoveInfo struct {
	TopicPartition ids.TopicPartition
	Dir            string
	SizeBytes      int64
	OffsetLag      int64 // how far the future replica is behind the source
}

// BeginMove starts moving a partition's log to dir, the absolute path of an entry of log.dirs, and
// creates the future replica's directory. It cancels a move to any other directory. It returns nil
// if the log is already in dir or on its way there.
func (s *Store) BeginMove(tp ids.TopicPartition, dir string) (*Move, error) {
	to, err := s.onlineDirByPath(dir)
	if err != nil {
		return nil, err
	}
	s.mu.RLock()
	l := s.mu.logs[tp]
	running := s.mu.moves[tp]
	s.mu.RUnlock()
	if l == nil {
		return nil, fmt.Errorf("moving %s: %w", tp, ErrUnknownPartition)
	}
	if running != nil && running.to == to {
		return nil, nil
	}
	if running != nil {
		running.Cancel()
	}
	if l.root == to.path {
		return nil, nil
	}
	if err := errors.Join(s.prepareName(tp, l.id, (*staleCleanup).wait), s.clearMovedMarker(l)); err != nil {
		return nil, fmt.Errorf("moving %s: %w: %w", tp, kerr.KafkaStorageError, err)
	}
	m := &Move{store: s, from: l, to: to, resumeCleaning: l.holdCleaning()}
	m.mu.truncations = l.truncations.Load()
	m.future = newLog(to.env, to.path, tp, l.id, l.Config())
	m.future.dir = filepath.Join(to.path, suffixedDirName(tp, futureSuffix))
	s.mu.Lock()
	if s.mu.closed || s.mu.logs[tp] != l || s.mu.moves[tp] != nil {
		s.mu.Unlock()
		m.resumeCleaning()
		return nil, fmt.Errorf("moving %s: %w: %w", tp, ErrUnknownPartition, ErrMoveEnded)
	}
	s.mu.moves[tp] = m
	s.mu.Unlock()
	to.failIfOffline(m.future)
	if err := m.future.createEmptyDir(); err != nil {
		m.Cancel()
		return nil, fmt.Errorf("moving %s: %w", tp, err)
	}
	return m, nil
}

// createEmptyDir durably creates the directory of a log that is still empty.
func (l *Log) createEmptyDir() error {
	l.mu.Lock()
	err := l.createDirLocked()
	l.mu.Unlock()
	if err != nil {
		return err
	}
	_, err = l.syncFiles()
	return err
}

// TopicPartition returns the partition that is being moved.
func (m *Move) TopicPartition() ids.TopicPartition { return m.from.tp }

// Copy copies up to MoveStepBytes, and reports whether the future replica has reached the end
// offset that the source had when the call began.
func (m *Move) Copy() (caughtUp bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	end := m.from.EndOffset()
	if err := m.stepLocked(); err != nil {
		return false, fmt.Errorf("copying %s to %s: %w", m.from.tp, m.to.path, err)
	}
	return m.future.EndOffset() >= end && m.matchesSourceLocked(), nil
}

// Progress returns the size of the future replica, and how many bytes it lacks. It returns an error
// if the move has ended, or if going on would soon make the target reject writes to its other logs.
func (m *Move) Progress() (copied, left int64, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.ended {
		return 0, 0, ErrMoveEnded
	}
	if err := m.future.Err(); err != nil {
		return 0, 0, err
	}
	left, err = m.from.BytesFrom(m.future.EndOffset())
	if err != nil {
		return 0, 0, err
	}
	keepFree := moveReserves*m.store.cfg.ReservedBytes + MoveStepBytes
	if _, free := m.store.Volume(m.to.path); left > 0 && free >= 0 && free < keepFree {
		return 0, 0, fmt.Errorf("the disk of %s is nearly full", m.to.path)
	}
	return m.future.SizeBytes(), left, nil
}

// matchesSourceLocked reports whether the source has not been truncated since copying began.
func (m *Move) matchesSourceLocked() bool { return m.mu.truncations == m.from.truncations.Load() }

// Sync makes the copied data durable, so that Switch has little left to sync. Cancel does not wait
// for it.
func (m *Move) Sync() error {
	err := m.future.Sync()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.ended {
		return ErrMoveEnded
	}
	if err != nil {
		return err
	}
	return m.recordTargetLocked()
}

// stepLocked copies the next batches, if there are any.
func (m *Move) stepLocked() error {
	if m.mu.ended {
		return ErrMoveEnded
	}
	if !m.matchesSourceLocked() {
		return m.resetLocked()
	}
	from := max(m.from.LocalStartOffset(), m.future.EndOffset())
	if m.mu.hasStartOffset && from > m.future.EndOffset() && m.from.Remote().hasData() {
		return m.resetLocked() // the future replica would miss the producers of the deleted segments
	}
	end := m.from.EndOffset()
	if from >= end {
		return m.restartAtLocked(from)
	}
	s, err := m.from.Read(from, end, MoveStepBytes, true)
	if errors.Is(err, kerr.OffsetOutOfRange) && from < m.from.LocalStartOffset() {
		return nil // the log start offset has just advanced
	}
	if err != nil {
		return err
	}
	if s.Len() == 0 {
		return m.skipLocked(from, end)
	}
	m.mu.buf = slices.Grow(m.mu.buf[:0], s.Len())[:s.Len()]
	_, err = s.ReadInto(m.mu.buf)
	s.Release()
	if err != nil && err != io.EOF {
		return err
	}
	// The first batch may begin below the log start offset, or after a gap left by compaction.
	if err := m.startLocked(min(from, record.Batch(m.mu.buf).BaseOffset())); err != nil || !m.mu.hasStartOffset {
		return err
	}
	_, err = m.future.AppendAsFollower(m.mu.buf, nil)
	return err
}

// resetLocked empties the future replica after the source has been truncated.
func (m *Move) resetLocked() error {
	truncations := m.from.truncations.Load()
	if err := m.future.TruncateFullyAndStartAt(m.from.LocalStartOffset()); err != nil {
		return err
	}
	m.mu.truncations = truncations
	m.mu.hasStartOffset = false
	return nil
}

// restartAtLocked restarts the future replica at end, if the source has no records left that it
// could copy to get there.
func (m *Move) restartAtLocked(end ids.Offset) error {
	if m.future.EndOffset() >= end {
		return nil
	}
	m.mu.hasStartOffset = false
	return m.startLocked(end)
}

// skipLocked advances the future replica to end, if the source has no batches in [from, end).
// Kafka's cleaner can leave such a gap before an empty active segment.
func (m *Move) skipLocked(from, end ids.Offset) error {
	if err := m.startLocked(from); err != nil || !m.mu.hasStartOffset {
		return err
	}
	return m.future.skipTo(end)
}

// startLocked sets the future replica's first offset, unless it is already set. It leaves it unset if
// the source has just deleted that offset.
func (m *Move) startLocked(o ids.Offset) error {
	if m.mu.hasStartOffset {
		return nil
	}
	if o == 0 || !m.from.Remote().hasData() || m.from.active() == nil {
		m.mu.hasStartOffset = true
		return m.future.TruncateFullyAndStartAt(o)
	}
	// The producers of the records that are only in the remote log must survive a truncation.
	snapshot, found, err := m.from.snapshotAt(o)
	if err != nil || !found {
		return err
	}
	if err := m.future.TruncateFullyAndStartAt(o); err != nil {
		return err
	}
	if err := m.future.installProducers(snapshot); err != nil {
		return m.future.ioError("moving", err)
	}
	m.mu.hasStartOffset = true
	return nil
}

// Switch copies the remaining records, promotes the future replica, and returns it as the
// partition's log. The caller must prevent appends and record deletions meanwhile, and must call
// Finish afterwards. Until then, the source stays open for its readers. After an error, the source
// is still the partition's log, and the move has ended unless the error is ErrCopyOutdated.
//
// The rename cannot be undone. If the target disk fails during or after it, Switch still succeeds
// and returns an offline log, because the next start would keep the promoted copy.
func (m *Move) Switch() (*Log, error) {
	l, err := m.switchOver()
	if errors.Is(err, ErrCopyOutdated) {
		return nil, err
	}
	if err != nil {
		m.Cancel()
		return nil, fmt.Errorf("moving %s to %s: %w", m.from.tp, m.to.path, err)
	}
	return l, nil
}

func (m *Move) switchOver() (*Log, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.completeLocked(); err != nil {
		return nil, err
	}
	if err := m.recordTargetLocked(); err != nil {
		return nil, err
	}
	at := openOptions{
		recoveryPoint: m.future.EndOffset(),
		logStart:      m.from.LocalStartOffset(),
		highWatermark: m.from.HighWatermark(),
		cleaned:       m.from.CleanedOffset(),
		clean:         true,
	}
	if err := m.checkpointLocked(at); err != nil {
		return nil, err
	}
	l, err := m.renameLocked(at)
	if err != nil {
		return nil, err
	}
	l.SetRemote(m.from.Remote())
	l.StartEpoch(m.from.LatestEpoch())
	l.onDurable.Store(m.from.onDurable.Load())
	m.mu.switched = l
	s := m.store
	tp := m.from.tp
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.promoting, tp)
	s.mu.logs[tp] = l
	m.to.failIfOffline(l)
	return l, nil
}

// completeLocked copies the remaining records, creates movedFile and assignmentPendingFile, and
// then syncs and closes the future replica.
func (m *Move) completeLocked() error {
	if !m.mu.ended && !m.matchesSourceLocked() {
		return ErrCopyOutdated // copying everything again would block appends for too long
	}
	for m.mu.ended || m.future.EndOffset() < m.from.EndOffset() {
		if err := m.stepLocked(); err != nil {
			return err
		}
	}
	future := m.future
	for _, mark := range []string{movedFile, assignmentPendingFile} {
		f, err := m.to.env.fs.Create(filepath.Join(future.dir, mark))
		if err == nil {
			err = f.Close()
		}
		if err != nil {
			return m.to.handleWriteError(err)
		}
	}
	m.from.mu.Lock()
	producers := m.from.mu.producers.Clone()
	epochs := m.from.mu.epochs.Clone()
	m.from.mu.Unlock()
	future.mu.Lock()
	future.mu.namesDirty = true
	// Use the source's producer state. The future replica has seen neither the batches that were
	// deleted before the move nor the expiration of producers.
	future.mu.producers = producers
	if m.from.Remote().hasData() { // nor has it seen the epochs that are only in the remote log
		future.mu.epochs = epochs
		future.mu.epochsChanged = true
	}
	future.mu.Unlock()
	return future.closeClean()
}

// checkpointLocked adds the future replica to the target's checkpoints, which must list it before
// it is renamed.
func (m *Move) checkpointLocked(at openOptions) error {
	s := m.store
	tp := m.from.tp
	d := m.to
	s.mu.Lock()
	if s.mu.closed || s.mu.logs[tp] != m.from {
		s.mu.Unlock()
		return ErrMoveEnded
	}
	s.mu.promoting[tp] = unopenedDir{dir: d, offsets: at}
	s.mu.Unlock()
	return d.writeCheckpoints()
}

// renameLocked gives the future replica the partition's name and opens it. It returns an error only
// if the rename has certainly not happened.
func (m *Move) renameLocked(at openOptions) (*Log, error) {
	tp := m.from.tp
	d := m.to
	if err := checkNameFree(d.env.fs, filepath.Join(d.path, tp.String())); err != nil {
		return nil, fmt.Errorf("%w: %w", kerr.KafkaStorageError, err)
	}
	err := d.env.fs.Rename(m.future.dir, filepath.Join(d.path, tp.String()))
	if err != nil && isExhausted(err) {
		return nil, d.handleWriteError(err)
	}
	var l *Log
	if err == nil {
		err = retryForDescriptor(switchWaitMax, func() bool { return d.err() != nil }, func() (err error) {
			err = d.env.fs.SyncDir(d.path)
			if err == nil {
				l, err = openLog(d.env, d.path, tp, m.from.id, m.from.Config(), at)
			}
			return err
		})
	}
	if err == nil {
		return l, nil
	}
	d.fail(fmt.Errorf("moving %s to it: %w", tp, err))
	l = newLog(d.env, d.path, tp, m.from.id, m.from.Config())
	_ = l.fail(d.err()) // the caller sees the error through the log
	return l, nil
}

// Finish deletes the source log after Switch. An error concerns only the source's data directory:
// the partition has moved regardless.
func (m *Move) Finish() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.finishLocked()
}

func (m *Move) finishLocked() error {
	if m.mu.ended {
		return nil
	}
	m.mu.ended = true
	defer m.unregister()
	s := m.store
	tp := m.from.tp
	source := s.dirOf(m.from)
	release := source.quiesceAsync(m.from)
	if source.err() != nil || m.mu.switched.Err() != nil {
		release()
		return nil // the next start follows the source's moveTargetFile
	}
	name, err := source.renamePartitionDir(tp, deleteSuffix)
	release() // before cleanUpStale, whose recovery point checkpoint may wait for this log
	if err != nil {
		return fmt.Errorf("%s has moved to %s, but its old directory could not be removed: %w", tp, m.to.path, err)
	}
	if name != "" {
		s.housekeeping.removeLater(source, name, tp, m.from.Config().FileDeleteDelayMs)
	}
	if err := source.cleanUpStale(); err != nil || source.err() != nil {
		return err
	}
	return m.mu.switched.removeMarker(movedFile)
}

// Cancel ends the move and removes the future replica. After Switch, it is equivalent to Finish. It
// waits for a step in progress, but not for a sync of the future replica.
func (m *Move) Cancel() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.ended {
		return
	}
	if m.mu.switched != nil {
		_ = m.finishLocked() // the directory handles its own failure
		return
	}
	m.mu.ended = true
	m.unregister()
	m.clearTargetLocked()
	_ = m.future.fail(errLogClosed) // only returns the log's error
	m.to.markStale(m.from.tp)
	name := m.renameFutureForDeletion()
	if m.future.isSyncing() { // the sync may take long, and must not delay metadata
		m.store.background.Go(func() { m.removeFuture(name) })
		return
	}
	m.removeFuture(name) // no new sync can begin
}

// renameFutureForDeletion renames the future replica, so that the next start does not restart the
// move, and returns its current name. A sync in progress then fails on the old path. That error is
// ignored unless the future replica had already failed, in which case it keeps its name.
func (m *Move) renameFutureForDeletion() (name string) {
	name = suffixedDirName(m.from.tp, deleteSuffix)
	if !m.future.isClosed() || m.to.env.fs.Rename(m.future.dir, filepath.Join(m.to.path, name)) != nil {
		return filepath.Base(m.future.dir) // the removal detects a failed disk
	}
	return name
}

// removeFuture waits for any sync of the future replica, and then schedules its removal.
func (m *Move) removeFuture(name string) {
	m.future.quiesce()()
	if m.to.err() == nil {
		m.store.housekeeping.removeLater(m.to, name, m.from.tp, 0)
	}
}

// unregister removes the move from the store and resumes compaction.
func (m *Move) unregister() {
	m.resumeCleaning()
	s := m.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.moves[m.from.tp] == m {
		delete(s.mu.moves, m.from.tp)
		delete(s.mu.promoting, m.from.tp)
	}
}

// abandon ends the move as a crash would, so that the next start restarts it.
func (m *Move) abandon() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.switched == nil {
		m.mu.ended = true
		m.future.closeAbrupt()
		m.clearTargetLocked()
	}
}

// info describes the move. ok is false once the move has ended or switched.
func (m *Move) info() (info MoveInfo, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.ended || m.mu.switched != nil {
		return MoveInfo{}, false
	}
	lag := max(0, m.from.EndOffset()-m.future.EndOffset())
	return MoveInfo{
		TopicPartition: m.from.tp,
		Dir:            m.to.path,
		SizeBytes:      m.future.SizeBytes(),
		OffsetLag:      int64(lag),
	}, true
}

// Moves describes the moves in progress, in no particular order.
func (s *Store) Moves() []MoveInfo {
	var infos []MoveInfo
	for _, m := range s.allMoves() {
		if info, ok := m.info(); ok {
			infos = append(infos, info)
		}
	}
	return infos
}

func (s *Store) allMoves() []*Move {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Collect(maps.Values(s.mu.moves))
}

// futureLogsIn returns the future replicas in d.
func (s *Store) futureLogsIn(d *dataDir) []*Log {
	var copies []*Log
	for _, m := range s.allMoves() {
		if m.to == d {
			copies = append(copies, m.future)
		}
	}
	return copies
}

// CancelMove cancels the move of a partition, if it has one.
func (s *Store) CancelMove(tp ids.TopicPartition) {
	s.mu.RLock()
	m := s.mu.moves[tp]
	s.mu.RUnlock()
	if m != nil {
		m.Cancel()
	}
}
