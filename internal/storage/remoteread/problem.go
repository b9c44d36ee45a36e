package remoteread

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
)

const (
	// problemLifetime is how long a problem is reported after the last read that had it.
	problemLifetime = 15 * time.Minute
	// recheckDelay is the least time between a failure and its recheck. Clients that retry come first.
	recheckDelay = 2 * lostBackoff
	// warnInterval limits the warnings about temporary failures, which affect all partitions at once.
	warnInterval = 10 * time.Second
)

var (
	errNoBucket = errors.New("this broker has no bucket; set remote.log.storage.system.enable=true " +
		"and remote.storage.url as on the other brokers")
	errUnchecked    = errors.New("the leader has yet to check the objects, after a claim of the bucket or for a move; moldau doctor shows what holds that up")
	errGap          = errors.New("neither the bucket nor this replica has the offset")
	errInvalidBatch = errors.New("the bucket has an invalid batch")
)

// Error is a failed read, as a client may see it. It wraps CORRUPT_MESSAGE if the records are missing,
// archived or damaged, and KAFKA_STORAGE_ERROR otherwise. The cause, which describes the bucket, is
// only in the broker's log and in [Reader.Problem].
type Error struct {
	lost bool
}

func (e *Error) Error() string {
	if e.lost {
		return "the records are missing, archived or damaged in remote storage; moldau doctor shows the cause"
	}
	return "remote storage cannot be read now; moldau doctor shows the cause"
}

// Unwrap returns the Kafka error.
func (e *Error) Unwrap() error {
	if e.lost {
		return kerr.CorruptMessage
	}
	return kerr.KafkaStorageError
}

// Failed reports whether err wraps an *Error.
func Failed(err error) bool {
	_, ok := errors.AsType[*Error](err)
	return ok
}

// problem is the last failure of a partition.
type problem struct {
	err    error
	source Source
	offset ids.Offset
	lost   bool
	seen   time.Time // when a client last had it
	// recheck is when the offset is read again to find out whether the problem is over. It is zero
	// while that is under way, or if it would not show.
	recheck time.Time
}

// Problem returns why a recent read of a partition has failed, or nil if there is none or the offset
// has become readable or was deleted since.
func (r *Reader) Problem(topic ids.TopicID, partition int32) error {
	var last *problem
	r.mu.Lock()
	if p := r.mu.partitions[bucket.Partition{Topic: topic, Number: partition}]; p != nil {
		last = p.problem
	}
	r.mu.Unlock()
	if last == nil || last.offset < last.source.RemoteLog().Start {
		return nil
	}
	return last.err
}

// solved records that the offsets [from, to) can be read.
func (p *partitionState) solved(from, to ids.Offset) {
	if p.problem != nil && from <= p.problem.offset && p.problem.offset < to {
		p.problem = nil
	}
}

// newProblem describes a failure that a client has had at the time seen. The longer ago that is, the
// later is the recheck.
func newProblem(source Source, offset ids.Offset, cause error, seen time.Time) *problem {
	advice := adviceFor(cause)
	p := &problem{
		err:    fmt.Errorf("offset %d cannot be read from remote storage: %w%s", offset, cause, advice),
		source: source,
		offset: offset,
		lost:   advice != "",
		seen:   seen,
	}
	if !errors.Is(cause, errInvalidBatch) { // such a block can be downloaded
		p.recheck = time.Now().Add(max(recheckDelay, time.Since(seen)/4))
	}
	return p
}

// sweepProblemLocked forgets a problem that is old, and starts its recheck if that is due.
func (r *Reader) sweepProblemLocked(p *partitionState, now time.Time) {
	switch last := p.problem; {
	case last == nil:
	case now.Sub(last.seen) > problemLifetime:
		p.problem = nil
	case !last.recheck.IsZero() && now.After(last.recheck):
		last.recheck = time.Time{}
		r.goLocked(func() { r.recheck(p, last) })
	}
}

// recheck loads the offset of a problem, so that the problem ends with its cause even if no client
// reads again. A change of the remote log alone proves nothing: every upload makes one.
func (r *Reader) recheck(p *partitionState, last *problem) {
	log := last.source.RemoteLog()
	r.mu.Lock()
	j := r.newJobLocked(r.ctx, last.source, "", log)
	r.mu.Unlock()
	defer j.end()
	err := j.withCurrentLog(func() (err error) {
		if last.offset >= j.log.Start {
			_, err = j.blockAt(last.offset)
		}
		return err
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case p.problem != last:
	case err == nil:
		p.problem = nil
	case errors.Is(err, errRepeat) || j.gaveUp(err):
		last.recheck = time.Now().Add(recheckDelay)
	default:
		p.problem = newProblem(last.source, last.offset, err, last.seen)
	}
}

// report makes a failure the partition's problem, logs it if it is new, and returns it for the client.
func (r *Reader) report(source Source, offset ids.Offset, cause error) *Error {
	log := source.RemoteLog()
	found := newProblem(source, offset, cause, time.Now())
	r.mu.Lock()
	r.mu.stats.Errors++
	p := r.partitionLocked(log.Partition)
	warn := p.problem == nil || p.problem.offset < log.Start || p.problem.lost != found.lost
	p.problem = found
	if warn && !found.lost {
		if warn = found.seen.Sub(r.mu.warned) >= warnInterval; warn {
			r.mu.warned = found.seen
		}
	}
	r.mu.Unlock()
	switch {
	case warn && found.lost:
		r.cfg.OnLoss(log.Partition)
		r.cfg.Logger.Error("tiered records are unreadable; consumers get CORRUPT_MESSAGE", "partition", log.Name.String(), "err", found.err)
	case warn:
		r.cfg.Logger.Warn("cannot read tiered records; consumers retry", "partition", log.Name.String(), "err", found.err)
	}
	return &Error{lost: found.lost}
}

// adviceFor returns the way out of a failure that will not pass by itself, and "" for any other.
func adviceFor(cause error) string {
	// A read cannot tell how much is lost, or who still has it.
	const more = "moldau doctor shows the lost offsets and the ways out once the leader has checked its objects"
	switch {
	case errors.Is(cause, objstore.ErrArchived):
		return "; restore the object, and remove the lifecycle rule that archived it"
	case errors.Is(cause, errGap):
		return "; elect a replica that has it; " + more
	case errors.Is(cause, fs.ErrNotExist):
		return "; restore the object from an earlier version; " + more
	case bucket.IsLost(cause), errors.Is(cause, errInvalidBatch):
		return "; restore the object from an earlier version; moldau debug bucket verify finds all that are damaged"
	}
	return ""
}
