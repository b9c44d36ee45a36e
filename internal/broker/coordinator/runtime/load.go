package runtime

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/segment"
)

const (
	// loadBytes is the size of each read during a load, and of each loader's buffer.
	loadBytes = 512 << 10

	// postponeDelay is how often a load looks whether a restore has ended.
	postponeDelay = 50 * time.Millisecond

	// invalidLoggedMax is how many invalid records are logged individually.
	invalidLoggedMax = 3

	// A load skips damaged records once no other replica has been able to supply them for this
	// long. The long delay applies to I/O errors, which may be transient, and if there are other
	// replicas, which may catch up and take over.
	skipDelayShort = 5 * time.Second
	skipDelayLong  = 2 * time.Minute
)

// errDiscarded is returned if the shard is discarded during its load.
var errDiscarded = errors.New("discarded while loading")

// errCannotSkip is returned if a load finds damage and Config.DataLoss does not allow skipping it.
var errCannotSkip = errors.New("the state would be wrong without these records")

// load replays the log into a new shard and makes it active.
func (s *activeShard) load() {
	defer s.runtime.background.Done()
	if s.postponeLoad() {
		return
	}
	began := time.Now()
	logger := s.runtime.cfg.Logger.With("partition", s.name, "epoch", s.epoch)
	ld := loader{owner: s, shard: s.runtime.cfg.NewShard(s.number, s.batchBytesMax)}
	err := ld.run()
	s.loadTime.Store(int64(time.Since(began)))
	if ld.invalid > 0 {
		logger.Error("coordinator: skipped invalid records while loading", "count", ld.invalid, "first", errors.Join(ld.invalidErrs...))
	}
	if err == nil && ld.lost > 0 {
		logger.Error("coordinator: skipped corrupt records that no replica has. "+s.runtime.cfg.DataLoss, "at_most", ld.lost, "first", ld.damage)
	}
	switch {
	case err != nil && s.partition.Log().Err() != nil:
		if s.abandon() {
			logger.Error("coordinator: failed to load partition; its requests are rejected until the next leader election", "err", err)
		}
	case errors.Is(err, errCannotSkip):
		if s.retryLoad() {
			logger.Error("coordinator: partition is damaged and stays unloaded. Move its leadership to a replica that is intact, "+
				"or stop the broker and restore the partition directory from a backup (docs/operate/backup.md#damaged-files)", "err", err)
		}
	case err != nil:
		if s.retryLoad() {
			logger.Warn("coordinator: failed to load partition; retrying", "err", err)
		}
	case s.activate(ld.shard, ld.next):
		logger.Info("coordinator: loaded partition", "records", ld.records, "bytes", ld.bytes, "duration", time.Since(began))
	}
}

// postponeLoad schedules another load and returns true while the log or the metadata is incomplete.
func (s *activeShard) postponeLoad() bool {
	restoring := s.runtime.cfg.Restoring
	if !s.partition.AwaitsRecords() && (restoring == nil || !restoring()) {
		return false
	}
	s.enter()
	defer s.leave()
	if s.mu.state == loading {
		s.runtime.background.Add(1)
		s.mu.timer = time.AfterFunc(postponeDelay, s.load)
	}
	return true
}

// abandon discards a shard that cannot be loaded. It returns false if the shard was already
// discarded.
func (s *activeShard) abandon() bool {
	s.enterAtOnce()
	defer s.leave()
	if s.mu.state != loading {
		return false
	}
	s.discardLocked(nil)
	return true
}

// retryLoad schedules another load. It returns false if the shard has been discarded.
func (s *activeShard) retryLoad() bool {
	s.enterAtOnce()
	defer s.leave()
	if s.mu.state != loading {
		return false
	}
	s.scheduleReloadLocked()
	return true
}

// maySkipDamage reports whether a load should now skip damaged records. It does not while another
// replica is in sync or eligible, because that replica has the records and will take over.
func (s *activeShard) maySkipDamage(damage error) bool {
	state := s.partition.State()
	another := func(n ids.NodeID) bool { return n != state.Leader }
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.ContainsFunc(state.ISR, another) || slices.ContainsFunc(state.ELR, another) {
		s.mu.soleCopySince = time.Time{}
		return false
	}
	if s.mu.soleCopySince.IsZero() {
		s.mu.soleCopySince = time.Now()
	}
	wait := skipDelayShort
	if len(state.Replicas) > 1 || errors.Is(damage, syscall.EIO) {
		wait = skipDelayLong
	}
	return time.Since(s.mu.soleCopySince) >= wait
}

// isLoading reports whether the shard is neither active nor discarded.
func (s *activeShard) isLoading() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.state == loading
}

// loader replays a log into a new shard. It is owned by one goroutine.
type loader struct {
	owner *activeShard
	shard Shard
	buf   []byte
	next  ids.Offset // the next offset to read
	done  ids.Offset // everything below has been replayed or deleted

	records, bytes int64
	invalid        int
	invalidErrs    []error // the first invalidLoggedMax errors

	lost   ids.Offset // an upper bound on the number of skipped damaged records
	damage error      // the first damage found
}

// run replays the log to its end. The end moves only if a client produces directly to the topic.
func (ld *loader) run() error {
	for {
		l := ld.owner.partition.Log()
		ld.next = max(ld.next, l.StartOffset())
		ld.done = max(ld.done, l.StartOffset())
		if ld.next >= l.EndOffset() {
			return nil
		}
		before := ld.next
		err := ld.read(l)
		if errors.Is(err, kerr.OffsetOutOfRange) && before < l.StartOffset() {
			continue // the log start offset has just advanced
		}
		if err != nil && ld.owner.partition.Log() != l {
			continue // moved to another data directory
		}
		if errors.Is(err, segment.ErrCorrupt) && !ld.maySkip() {
			return fmt.Errorf("%w: %w", errCannotSkip, err)
		}
		if errors.Is(err, segment.ErrCorrupt) && ld.owner.maySkipDamage(err) {
			err = ld.skipDamage(l, err)
		}
		if err != nil {
			return err
		}
		if ld.next <= before {
			return fmt.Errorf("reading %s at offset %d returned no records", ld.owner.name, before)
		}
	}
}

// skipDamage advances ld.next past the damage at that offset. It has to search for the next
// readable offset, because a damaged header hides the following batches up to the next index entry.
func (ld *loader) skipDamage(l *log.Log, damage error) error {
	last := ld.next
	resume := l.EndOffset()
	for step := ids.Offset(1); resume-last > 1; {
		o := last + min(step, (resume-last)/2)
		switch err := checkReadable(l, o); {
		case err == nil:
			resume = o
		case !errors.Is(err, segment.ErrCorrupt) || l.Err() != nil:
			return err
		default:
			last = o
			step = min(2*step, resume-o)
		}
	}
	if checkReadable(l, ld.next) == nil {
		return damage // the error was transient; retry the load
	}
	if ld.bytes == 0 && resume == l.EndOffset() && errors.Is(damage, syscall.EIO) {
		return fmt.Errorf("no part of %s can be read, which suggests a disk failure. If this persists, replace the disk and restore the partition directory from a backup (docs/operate/backup.md#damaged-files): %w", ld.owner.name, damage)
	}
	if ld.lost == 0 {
		ld.damage = damage
	}
	ld.lost += resume - ld.next
	ld.next = resume
	return nil
}

// checkReadable returns nil if a load can continue at offset o.
func checkReadable(l *log.Log, o ids.Offset) error {
	s, err := l.Read(o, l.EndOffset(), loadBytes, true)
	if err == nil {
		s.Release()
	}
	return err
}

// read replays the batches of one read.
func (ld *loader) read(l *log.Log) error {
	end := l.EndOffset()
	s, err := l.Read(ld.next, end, loadBytes, true)
	if err != nil {
		return err
	}
	defer s.Release()
	if s.Len() == 0 { // Kafka's cleaner may leave no batch before an active segment that is empty
		ld.next = end
		return nil
	}
	if err := ld.replayAll(s); err != nil {
		if !errors.Is(err, errDiscarded) && !errors.Is(err, errCannotSkip) {
			// If Verify finds damage, leadership moves to another replica.
			err = errors.Join(err, l.Verify(s))
		}
		return err
	}
	return nil
}

func (ld *loader) replayAll(s segment.Slice) error {
	ld.buf = slices.Grow(ld.buf[:0], s.Len())[:s.Len()]
	if _, err := s.ReadInto(ld.buf); err != nil && err != io.EOF {
		return fmt.Errorf("reading %s at offset %d: %w", ld.owner.name, ld.next, err)
	}
	var err error
	for rest := ld.buf; len(rest) > 0; {
		if !ld.owner.isLoading() {
			return errDiscarded
		}
		var b record.Batch
		b, rest, err = record.First(rest)
		if err == nil {
			err = ld.replay(b)
		}
		if err != nil {
			return fmt.Errorf("replaying %s at offset %d: %w", ld.owner.name, ld.next, err)
		}
	}
	return nil
}

// replay replays one batch.
func (ld *loader) replay(b record.Batch) error {
	if !b.CheckCRC() {
		return fmt.Errorf("the batch at offset %d fails its checksum: %w", b.BaseOffset(), record.ErrCorrupt)
	}
	var err error
	if b.Attributes().Control() {
		err = ld.endTxn(b)
	} else {
		err = ld.replayData(b)
	}
	if err != nil {
		if err := ld.skipInvalid(b.BaseOffset(), err); err != nil { // the CRC matches, so it was written this way
			return err
		}
	}
	ld.bytes += int64(len(b))
	ld.next = b.NextOffset()
	ld.done = b.NextOffset()
	return nil
}

func (ld *loader) replayData(b record.Batch) error {
	producer := ids.NoProducerID
	if b.Attributes().Transactional() {
		producer = b.ProducerID()
	}
	for r, err := range b.Records() {
		if err != nil {
			return err
		}
		if r.Offset < ld.done { // deleted or already replayed
			continue
		}
		ld.records++
		key, value := cloneKeyValue(r.Key, r.Value)
		if err := replay(ld.shard, producer, Record{Key: key, Value: value}, r.Timestamp); err != nil && ld.skipInvalid(r.Offset, err) != nil {
			return err
		}
	}
	return nil
}

// endTxn replays a control batch. It ignores those that are not transaction markers.
func (ld *loader) endTxn(b record.Batch) error {
	m, err := b.EndTxnMarker()
	if errors.Is(err, record.ErrNoMarker) {
		return nil
	}
	if err != nil {
		return err
	}
	return replayMarker(ld.shard, m)
}

func (ld *loader) maySkip() bool { return ld.owner.runtime.cfg.DataLoss != "" }

// skipInvalid counts an invalid record. If records may not be skipped, it returns the error that
// ends the load.
func (ld *loader) skipInvalid(o ids.Offset, err error) error {
	if !ld.maySkip() {
		return fmt.Errorf("%w: %w", errCannotSkip, err)
	}
	ld.invalid++
	if ld.invalid <= invalidLoggedMax {
		ld.invalidErrs = append(ld.invalidErrs, fmt.Errorf("offset %d: %w", o, err))
	}
	return nil
}

// cloneKeyValue copies a key and a value into one new allocation. A nil slice stays nil.
func cloneKeyValue(key, value []byte) (k, v []byte) {
	both := append(append(make([]byte, 0, len(key)+len(value)), key...), value...)
	if key != nil {
		k = both[:len(key):len(key)]
	}
	if value != nil {
		v = both[len(key):]
	}
	return k, v
}
