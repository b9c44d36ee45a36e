package log

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// movedFile says, in a partition's directory, that another data directory may have a former copy. It is there from before the copy has
// its name until the other has lost its.
const movedFile = "moved"

// untoldFile says, in a partition's directory, that it was moved here, and that nobody may know of that yet but this broker.
const assignmentPendingFile = "untold"

// moveStepBytes is how much a move copies at a time, unless a batch is larger.
const moveStepBytes = 1 << 20

// switchWaitMax is how long a copy that has got its name waits for a descriptor: nobody can use the partition meanwhile, and who follows the metadata waits
// for it too, whom the other controllers miss after three seconds (ADR 0023).
const switchWaitMax = 2 * time.Second

// ErrMoveEnded says that the partition went away, or that the move was called off.
var ErrMoveEnded = errors.New("the move has ended")

// ErrCopyOutdated says that the log was cut since it was copied: Copy has to begin anew before the next Switch.
var ErrCopyOutdated = errors.New("the log was truncated after it was copied")

// Move copies a partition's log to another data directory, where it then goes on (KIP-113). It is
// Kafka's future replica: TOPIC-PARTITION.UNIQUE-future until Switch.
//
// What a crash leaves of a copy is thrown away and made again, for which Interrupted tells that
// there was one. Copy, Sync, Switch and Finish are for one goroutine, Cancel is for all.
type Move struct {
	store *Store
	from  *Log
	to    *dataDir
	// future is the copy. Set before the move is known to the store, which takes it offline with its directory.
	future *Log

	// resume lets the log be cleaned again: a tombstone that went while the copy had the record
	// below it already would be missing there. Called once, when the move leaves the store.
	resumeCleaning func()

	// mu is held across each step but Sync, so that Cancel returns when nothing of the copy is used any more but by that.
	// Before Store.mu and all locks of both logs.
	mu struct {
		sync.Mutex
		hasStartOffset bool // the copy has its first offset
		// truncations is how often the log had been cut when the copy began: what was cut off since may be in the copy.
		truncations    uint64
		targetRecorded bool // the log says where it goes
		switched       *Log // what the copy became; nil before
		ended          bool
		buf            []byte
	}
}

// MoveInfo describes a move that has not ended.
type MoveInfo struct {
	TopicPartition ids.TopicPartition
	Dir            string
	SizeBytes      int64
	OffsetLag      int64 // how far the copy is behind
}

// BeginMove makes the directory in dir that a partition's log is to be copied to; dir is as log.dirs
// has it. It returns nil where the log is in dir already. A move that went elsewhere is called off.
func (s *Store) BeginMove(tp ids.TopicPartition, dir string) (*Move, error) {
	to, err := s.onlineDirByPath(dir)
	if err != nil {
		return nil, err
	}
	s.mu.RLock()
	l, running := s.mu.logs[tp], s.mu.moves[tp]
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

// onlineDir finds a directory of log.dirs: error 57 where there is no such, 56 where it is offline.
func (s *Store) onlineDirByPath(dir string) (*dataDir, error) {
	i := slices.IndexFunc(s.dirs[:len(s.cfg.Dirs)], func(d *dataDir) bool { return samePath(d.path, dir) })
	if i < 0 {
		return nil, fmt.Errorf("%s is not in log.dirs: %w", dir, kerr.LogDirNotFound)
	}
	return s.dirs[i], s.dirs[i].err()
}

// samePath tells whether an absolute path names the directory that the configuration calls configured.
func samePath(configured, asked string) bool {
	abs, err := filepath.Abs(configured)
	return err == nil && abs == asked
}

// forgetMoved has the mark of an earlier move go before the next one begins, but not where an offline directory may still have the former
// copy: that says where the log went first, and a start at which it is back would find two, and not know which one to keep.
func (s *Store) clearMovedMarker(l *Log) error {
	if s.AnyOffline() {
		marked, err := s.dirOf(l).hasMovedMarker(l.tp.String())
		if err != nil {
			return l.ioError("reading the move marker", err)
		}
		if marked {
			return fmt.Errorf("a data directory that is offline may have a former copy: bring it back or take it out of log.dirs, and restart the broker: %w", kerr.KafkaStorageError)
		}
	}
	return l.removeMarker(movedFile)
}

// unmark removes a mark of a move, durably.
func (l *Log) removeMarker(mark string) error {
	err := l.env.fs.Remove(filepath.Join(l.dir, mark))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = l.env.fs.SyncDir(l.dir)
	}
	if err != nil {
		return l.ioError("removing the move marker", err)
	}
	return nil
}

// DirAssignmentPending tells whether a move has brought the log here, with what it had, and Told has not been called since.
func (l *Log) DirAssignmentPending() bool { return l.untold.Load() }

// Told notes that the cluster knows in which directory the log is. Where that is not written down it is to be noted again after the next start.
func (l *Log) CompleteDirAssignment() {
	if !l.DirAssignmentPending() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Err() != nil { // the name may be another log's
		return
	}
	if err := l.removeIfThere(filepath.Join(l.dir, assignmentPendingFile)); err != nil {
		_ = l.ioError("recording the completed move", err) // judged there
		return
	}
	l.untold.Store(false)
}

// bear makes the directory of a log that is still empty, durably.
func (l *Log) createEmptyDir() error {
	l.mu.Lock()
	err := l.bornLocked()
	l.mu.Unlock()
	if err != nil {
		return err
	}
	_, err = l.syncFiles()
	return err
}

// TopicPartition returns whose log is moved.
func (m *Move) TopicPartition() ids.TopicPartition { return m.from.tp }

// Copy copies a piece and tells whether the copy then had all that there was before.
func (m *Move) Copy() (caughtUp bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	end := m.from.EndOffset()
	if err := m.stepLocked(); err != nil {
		return false, fmt.Errorf("copying %s to %s: %w", m.from.tp, m.to.path, err)
	}
	return m.future.EndOffset() >= end && m.matchesSourceLocked(), nil
}

// isOfSourceLocked tells whether all that is in the copy is in the log too.
func (m *Move) matchesSourceLocked() bool { return m.mu.truncations == m.from.truncations.Load() }

// Sync makes durable what has been copied, so that Switch has little left to do. Cancel does not wait for it.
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

// stepLocked copies what follows the end of the copy, if there is anything.
func (m *Move) stepLocked() error {
	if m.mu.ended {
		return ErrMoveEnded
	}
	if !m.matchesSourceLocked() {
		return m.resetLocked()
	}
	from, end := max(m.from.StartOffset(), m.future.EndOffset()), m.from.EndOffset()
	if from >= end {
		return m.restartAtLocked(from)
	}
	s, err := m.from.Read(from, end, moveStepBytes, true)
	if errors.Is(err, kerr.OffsetOutOfRange) && from < m.from.StartOffset() {
		return nil // deleted in this moment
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
	// The first batch may reach below the log start, or compaction have left a gap before it.
	if err := m.startLocked(min(from, record.Batch(m.mu.buf).BaseOffset())); err != nil {
		return err
	}
	_, err = m.future.AppendAsFollower(m.mu.buf, nil)
	return err
}

// beginAnewLocked empties the copy of a log that was cut.
func (m *Move) resetLocked() error {
	truncations := m.from.truncations.Load()
	if err := m.future.TruncateFullyAndStartAt(m.from.StartOffset()); err != nil {
		return err
	}
	m.mu.truncations, m.mu.hasStartOffset = truncations, false
	return nil
}

// restartLocked has the copy begin anew at the end of a log in which nothing is left.
func (m *Move) restartAtLocked(end ids.Offset) error {
	if m.future.EndOffset() >= end {
		return nil
	}
	m.mu.hasStartOffset = true
	return m.future.TruncateFullyAndStartAt(end)
}

// skipLocked has the copy go on at the end of a log that has nothing from an offset on: Kafka's cleaner may leave no batch before an
// active segment that is empty.
func (m *Move) skipLocked(from, end ids.Offset) error {
	if err := m.startLocked(from); err != nil {
		return err
	}
	return m.future.skipTo(end)
}

// startLocked gives the copy its first offset, once.
func (m *Move) startLocked(o ids.Offset) error {
	if m.mu.hasStartOffset {
		return nil
	}
	m.mu.hasStartOffset = true
	return m.future.TruncateFullyAndStartAt(o)
}

// Switch copies the rest, gives the copy the partition's name and returns it as the partition's log.
// Nobody may append meanwhile, or delete records. The former log is still open, for those who read it,
// and Finish must follow. After an error the log is where it was and the move has ended, but for ErrCopyOutdated.
//
// From the change of the name on there is no way back: a copy that is in doubt because its disk fails is
// the partition's log all the same, an offline one, for at the next start it would be the one to keep.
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
		recoveryPoint: m.future.EndOffset(), logStart: m.from.StartOffset(), highWatermark: m.from.HighWatermark(),
		cleaned: m.from.CleanedOffset(), clean: true,
	}
	if err := m.checkpointLocked(at); err != nil {
		return nil, err
	}
	l, err := m.renameLocked(at)
	if err != nil {
		return nil, err
	}
	l.StartEpoch(m.from.LatestEpoch())
	l.onDurable.Store(m.from.onDurable.Load())
	m.mu.switched = l
	s, tp := m.store, m.from.tp
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.promoting, tp)
	s.mu.logs[tp] = l
	m.to.failIfOffline(l)
	return l, nil
}

// completeLocked leaves the copy whole, closed, durable and marked as one that was moved, of which nobody knows.
func (m *Move) completeLocked() error {
	if !m.mu.ended && !m.matchesSourceLocked() {
		return ErrCopyOutdated // nobody may wait for all of it to be copied again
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
	producers := m.from.mu.producers.clone()
	m.from.mu.Unlock()
	future.mu.Lock()
	future.mu.namesDirty = true
	future.mu.producers = producers // the copy has seen neither the batches that were deleted before, nor who was forgotten
	future.mu.Unlock()
	return future.closeClean()
}

// announceLocked writes the lines of the checkpoints, which come before the name that they are about.
func (m *Move) checkpointLocked(at openOptions) error {
	s, tp, d := m.store, m.from.tp, m.to
	s.mu.Lock()
	if s.mu.closed || s.mu.logs[tp] != m.from {
		s.mu.Unlock()
		return ErrMoveEnded
	}
	s.mu.promoting[tp] = unopenedDir{dir: d, offsets: at}
	s.mu.Unlock()
	return d.writeCheckpoints()
}

// renameLocked gives the copy its name and opens it. An error says that it has not got it.
func (m *Move) renameLocked(at openOptions) (*Log, error) {
	tp, d := m.from.tp, m.to
	if err := checkNameFree(d.env.fs, filepath.Join(d.path, tp.String())); err != nil {
		return nil, fmt.Errorf("%w: %w", kerr.KafkaStorageError, err)
	}
	err := d.env.fs.Rename(m.future.dir, filepath.Join(d.path, tp.String()))
	if err != nil && exhausted(err) {
		return nil, d.handleWriteError(err)
	}
	var l *Log
	if err == nil {
		err = untilDescriptor(switchWaitMax, func() bool { return d.err() != nil }, func() (err error) {
			if err = d.env.fs.SyncDir(d.path); err == nil {
				l, err = openLog(d.env, d.path, tp, m.from.id, m.from.Config(), at)
			}
			return err
		})
	}
	if err == nil {
		return l, nil
	}
	d.fail(fmt.Errorf("moving %s there: %w", tp, err))
	l = newLog(d.env, d.path, tp, m.from.id, m.from.Config())
	_ = l.fail(d.err()) // returns what it was given
	return l, nil
}

// Finish takes the former log away. A failure is its directory's: the partition has moved.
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
	s, tp := m.store, m.from.tp
	former := s.dirOf(m.from)
	left := former.quiesceAsync(m.from)
	if former.err() != nil || m.mu.switched.Err() != nil {
		left()
		return nil // the former log says where it went
	}
	name, err := former.renamePartitionDir(tp, deleteSuffix)
	left() // the checkpoint of all recovery points may wait for the log
	if err != nil {
		return fmt.Errorf("%s has moved to %s, but its former directory stays: %w", tp, m.to.path, err)
	}
	if name != "" {
		s.housekeeping.removeLater(former, name, tp, m.from.Config().FileDeleteDelayMs)
	}
	if err := former.cleanUpStale(); err != nil || former.err() != nil {
		return err
	}
	return m.mu.switched.removeMarker(movedFile)
}

// Cancel ends the move and removes the copy, or does what Finish has to do where it is the partition's log by
// now. It waits for a step, but for no sync of the copy.
func (m *Move) Cancel() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.ended {
		return
	}
	if m.mu.switched != nil {
		_ = m.finishLocked() // judged there
		return
	}
	m.mu.ended = true
	m.unregister()
	m.clearTargetLocked()
	_ = m.future.fail(errLogGone) // returns what it was given
	m.to.markStale(m.from.tp)
	name := m.renameFutureForDeletion()
	if m.future.isSyncing() { // gigabytes may be on their way to the disk, and who follows the metadata waits here
		m.store.background.Go(func() { m.removeFuture(name) })
		return
	}
	m.removeFuture(name) // no sync begins any more
}

// setCopyAside renames the copy, which the next start would make again by its name, and returns how it is called now. What a sync still does by
// the former name fails, and counts for nothing unless the copy had failed before.
func (m *Move) renameFutureForDeletion() (name string) {
	name = suffixedDirName(m.from.tp, deleteSuffix)
	if !m.future.gone() || m.to.env.fs.Rename(m.future.dir, filepath.Join(m.to.path, name)) != nil {
		return filepath.Base(m.future.dir) // its removal judges the disk
	}
	return name
}

// dropCopy has the copy removed once no sync of it runs.
func (m *Move) removeFuture(name string) {
	m.future.quiesce()()
	if m.to.err() == nil {
		m.store.housekeeping.removeLater(m.to, name, m.from.tp, 0)
	}
}

// forget takes the move out of the store.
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

// abandon ends the move as a crash would: the next start makes the copy again.
func (m *Move) abandon() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.switched == nil {
		m.mu.ended = true
		m.future.closeAbrupt()
		m.clearTargetLocked()
	}
}

// stayLocked takes back that the log has gone elsewhere.
func (m *Move) clearTargetLocked() {
	if m.from.Err() == nil {
		_ = m.from.removeMarker(moveTargetFile) // judged there
	}
}

// info describes the move; ok is false where the copy is the partition's log by now.
func (m *Move) info() (info MoveInfo, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.ended || m.mu.switched != nil {
		return MoveInfo{}, false
	}
	lag := max(0, m.from.EndOffset()-m.future.EndOffset())
	return MoveInfo{m.from.tp, m.to.path, m.future.SizeBytes(), int64(lag)}, true
}

// Moves describes the moves that are under way, in no order.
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

// copiesTo returns the copies that are being made in a directory.
func (s *Store) futureLogsIn(d *dataDir) []*Log {
	var copies []*Log
	for _, m := range s.allMoves() {
		if m.to == d {
			copies = append(copies, m.future)
		}
	}
	return copies
}

func (s *Store) cancelMove(tp ids.TopicPartition) {
	s.mu.RLock()
	m := s.mu.moves[tp]
	s.mu.RUnlock()
	if m != nil {
		m.Cancel()
	}
}

// Interrupted returns to which directories Open found that partitions were being moved. The
// copies are gone.
func (s *Store) Interrupted() map[ids.TopicPartition]string {
	moves := make(map[ids.TopicPartition]string)
	for _, d := range s.dirs {
		path, err := filepath.Abs(d.path)
		if err != nil {
			continue
		}
		for _, tp := range d.interrupted {
			moves[tp] = path
		}
	}
	return moves
}

// dropCopies removes what is left of copies that were being made when the process ended, but for
// one that may be all that there is of its partition.
func (d *dataDir) removeFutureLogs() error {
	for _, name := range d.names {
		if !strings.HasSuffix(name, futureSuffix) {
			continue
		}
		tp, _ := parseSuffixedDir(name)
		if !slices.ContainsFunc(d.store.dirs, func(o *dataDir) bool { return o.err() == nil && o.has(tp.String()) }) {
			d.store.cfg.Logger.Warn("keeping the future replica of a partition that is in no data directory", "dir", d.path, "name", name)
			continue
		}
		if err := d.removeLogDir(filepath.Join(d.path, name)); err != nil {
			return fmt.Errorf("removing %s: %w", name, err)
		}
		d.interrupted = append(d.interrupted, tp)
	}
	return nil
}

// supersede puts the former log of a move aside.
func (d *dataDir) deleteMoveSource(tp ids.TopicPartition) error {
	name, err := d.renamePartitionDir(tp, deleteSuffix)
	if err == nil && name != "" {
		d.store.housekeeping.removeLater(d, name, tp, d.store.cfg.Config(tp.Topic).FileDeleteDelayMs)
	}
	return err
}

// settle decides which of two directories that hold a partition has the one to keep, where a crash came before
// the former log of a move was renamed, or the disk of a deleted topic was offline. It returns false where neither is so.
func resolveDuplicate(a, b *dataDir, name string) (bool, error) {
	for _, move := range [][2]*dataDir{{a, b}, {b, a}} {
		to, err := readMoveTarget(move[0].env.fs, filepath.Join(move[0].path, name))
		if err != nil {
			return false, err
		}
		if !to.IsZero() && to == move[1].meta.DirectoryID {
			return true, nil
		}
	}
	return resolveByTopicID(a, b, name)
}

// differ tells whether two directories of a partition are of different topics. Which of these was deleted is not known yet: the
// second is a twin until then.
func resolveByTopicID(a, b *dataDir, name string) (bool, error) {
	aID, _, err := readPartitionMetadata(a.env.fs, filepath.Join(a.path, name))
	if err != nil {
		return false, err
	}
	bID, _, err := readPartitionMetadata(b.env.fs, filepath.Join(b.path, name))
	if err != nil || aID == bID || aID.IsZero() || bID.IsZero() {
		return false, err
	}
	if b.duplicates == nil {
		b.duplicates = make(map[string]ids.TopicID)
	}
	b.duplicates[name] = bID
	return true, nil
}

func (d *dataDir) hasMovedMarker(name string) (bool, error) {
	_, err := d.env.fs.Stat(filepath.Join(d.path, name, movedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}
