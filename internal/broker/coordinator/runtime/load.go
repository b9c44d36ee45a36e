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
	// loadBytes is how much of a log is read at a time; each partition that loads has a buffer of it.
	loadBytes = 512 << 10

	// refusedLogged is how many of the records that a shard refuses are logged one by one.
	refusedLogged = 3

	// A load goes on behind damaged records that for so long nobody else has had. It takes the longer time where the disk gives errors, which may pass, and
	// where there are replicas that may get in sync and take over.
	loneShort = 5 * time.Second
	loneLong  = 2 * time.Minute
)

// errEnded says that the life has ended before it was loaded.
var errEnded = errors.New("discarded while loading")

// errNoSkipping says that a load met damage that Config.DataLoss does not let it skip.
var errNoSkipping = errors.New("the state would be wrong without these records")

// load replays the log into a new shard and makes it active.
func (l *life) load() {
	defer l.runtime.background.Done()
	began := time.Now()
	logger := l.runtime.cfg.Logger.With("partition", l.name, "epoch", l.epoch)
	ld := loader{life: l, shard: l.runtime.cfg.NewShard(l.number, l.batchBytesMax)}
	err := ld.run()
	l.loadTime.Store(int64(time.Since(began)))
	if ld.refused > 0 {
		logger.Error("coordinator: skipped invalid records while loading", "count", ld.refused, "first", errors.Join(ld.refusals...))
	}
	if err == nil && ld.lost > 0 {
		logger.Error("coordinator: skipped corrupt records that no replica has. "+l.runtime.cfg.DataLoss, "at_most", ld.lost, "first", ld.damage)
	}
	switch {
	case err != nil && l.partition.Log().Err() != nil:
		if l.abandon() {
			logger.Error("coordinator: failed to load partition; its requests are rejected until the next leader election", "err", err)
		}
	case errors.Is(err, errNoSkipping):
		if l.postpone() {
			logger.Error("coordinator: partition is damaged and stays unloaded. Move its leadership to a replica that is intact, "+
				"or stop the broker and restore the partition directory from a backup", "err", err)
		}
	case err != nil:
		if l.postpone() {
			logger.Warn("coordinator: failed to load partition; retrying", "err", err)
		}
	case l.activate(ld.shard, ld.next):
		logger.Info("coordinator: loaded partition", "records", ld.records, "bytes", ld.bytes, "duration", time.Since(began))
	}
}

// abandon ends a life that cannot be loaded, unless it has ended already.
func (l *life) abandon() bool {
	l.enter()
	defer l.leave()
	if l.mu.state != loading {
		return false
	}
	l.discardLocked(nil)
	return true
}

// postpone has a life that is still wanted loaded again later.
func (l *life) postpone() bool {
	l.enter()
	defer l.leave()
	if l.mu.state != loading {
		return false
	}
	l.loadLaterLocked()
	return true
}

// leavesOut tells whether to go on behind damaged records. Whoever else is in sync or eligible has them, and will lead once it is at work.
func (l *life) leavesOut(damage error) bool {
	s := l.partition.State()
	another := func(n ids.NodeID) bool { return n != s.Leader }
	l.mu.Lock()
	defer l.mu.Unlock()
	if slices.ContainsFunc(s.ISR, another) || slices.ContainsFunc(s.ELR, another) {
		l.mu.lone = time.Time{}
		return false
	}
	if l.mu.lone.IsZero() {
		l.mu.lone = time.Now()
	}
	wait := loneShort
	if len(s.Replicas) > 1 || errors.Is(damage, syscall.EIO) {
		wait = loneLong
	}
	return time.Since(l.mu.lone) >= wait
}

// loading tells whether the life has neither ended nor been loaded.
func (l *life) loading() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.state == loading
}

// loader is one replay of a log. It belongs to one goroutine.
type loader struct {
	life  *life
	shard Shard
	buf   []byte
	next  ids.Offset // of what is read
	done  ids.Offset // everything below has been replayed, or is gone

	records, bytes int64
	refused        int
	refusals       []error // the first of them

	lost   ids.Offset // how many records were damaged, at most
	damage error      // the first
}

// run replays the log to its end, which moves only where a client writes to the topic by itself.
func (ld *loader) run() error {
	for {
		l := ld.life.partition.Log()
		ld.next, ld.done = max(ld.next, l.StartOffset()), max(ld.done, l.StartOffset())
		if ld.next >= l.EndOffset() {
			return nil
		}
		before := ld.next
		err := ld.read(l)
		if errors.Is(err, kerr.OffsetOutOfRange) && before < l.StartOffset() {
			continue // deleted in this moment
		}
		if err != nil && ld.life.partition.Log() != l {
			continue // moved to another data directory
		}
		if errors.Is(err, segment.ErrCorrupt) && !ld.maySkip() {
			return fmt.Errorf("%w: %w", errNoSkipping, err)
		}
		if errors.Is(err, segment.ErrCorrupt) && ld.life.leavesOut(err) {
			err = ld.leaveOut(l, err)
		}
		if err != nil {
			return err
		}
		if ld.next <= before {
			return fmt.Errorf("reading %s at offset %d returned no records", ld.life.name, before)
		}
	}
}

// leaveOut goes on behind what is damaged at ld.next. Where that ends is known only by what can be read: a damaged header hides
// the batches behind it, up to one that is in the index.
func (ld *loader) leaveOut(l *log.Log, damage error) error {
	last, behind := ld.next, l.EndOffset()
	for step := ids.Offset(1); behind-last > 1; {
		o := last + min(step, (behind-last)/2)
		switch err := readable(l, o); {
		case err == nil:
			behind = o
		case !errors.Is(err, segment.ErrCorrupt) || l.Err() != nil:
			return err
		default:
			last, step = o, min(2*step, behind-o)
		}
	}
	if readable(l, ld.next) == nil {
		return damage // which has passed
	}
	if ld.bytes == 0 && behind == l.EndOffset() && errors.Is(damage, syscall.EIO) {
		return fmt.Errorf("no part of %s can be read, which suggests a disk failure. If this persists, replace the disk and restore the partition directory from a backup: %w", ld.life.name, damage)
	}
	if ld.lost == 0 {
		ld.damage = damage
	}
	ld.lost += behind - ld.next
	ld.next = behind
	return nil
}

// readable returns nil where a load can go on at an offset.
func readable(l *log.Log, o ids.Offset) error {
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
		if !errors.Is(err, errEnded) && !errors.Is(err, errNoSkipping) {
			err = errors.Join(err, l.Verify(s)) // which has another replica lead where this one is damaged
		}
		return err
	}
	return nil
}

func (ld *loader) replayAll(s segment.Slice) error {
	ld.buf = slices.Grow(ld.buf[:0], s.Len())[:s.Len()]
	if _, err := s.ReadInto(ld.buf); err != nil && err != io.EOF {
		return fmt.Errorf("reading %s at offset %d: %w", ld.life.name, ld.next, err)
	}
	var err error
	for rest := ld.buf; len(rest) > 0; {
		if !ld.life.loading() {
			return errEnded
		}
		var b record.Batch
		if b, rest, err = record.First(rest); err == nil {
			err = ld.replay(b)
		}
		if err != nil {
			return fmt.Errorf("replaying %s at offset %d: %w", ld.life.name, ld.next, err)
		}
	}
	return nil
}

// replay takes in a batch.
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
		if err := ld.refuse(b.BaseOffset(), err); err != nil { // it was written so
			return err
		}
	}
	ld.bytes += int64(len(b))
	ld.next, ld.done = b.NextOffset(), b.NextOffset()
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
		if r.Offset < ld.done { // deleted, or replayed
			continue
		}
		ld.records++
		key, value := owned(r.Key, r.Value)
		if err := replay(ld.shard, producer, Record{key, value}, r.Timestamp); err != nil && ld.refuse(r.Offset, err) != nil {
			return err
		}
	}
	return nil
}

// endTxn takes in a control batch, which may be none that ends a transaction.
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

func (ld *loader) maySkip() bool { return ld.life.runtime.cfg.DataLoss != "" }

// refuse notes an invalid record, or returns the error that ends the load if none may be skipped.
func (ld *loader) refuse(o ids.Offset, err error) error {
	if !ld.maySkip() {
		return fmt.Errorf("%w: %w", errNoSkipping, err)
	}
	ld.refused++
	if ld.refused <= refusedLogged {
		ld.refusals = append(ld.refusals, fmt.Errorf("offset %d: %w", o, err))
	}
	return nil
}

// owned copies a key and a value, of which nil stays nil, into memory of their own.
func owned(key, value []byte) (k, v []byte) {
	both := append(append(make([]byte, 0, len(key)+len(value)), key...), value...)
	if key != nil {
		k = both[:len(key):len(key)]
	}
	if value != nil {
		v = both[len(key):]
	}
	return k, v
}
