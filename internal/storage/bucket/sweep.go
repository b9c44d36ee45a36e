package bucket

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// deleteKeysMax is the number of keys that a sweep collects before it deletes them.
const deleteKeysMax = 1000

// SweepResult is what a sweep has found.
type SweepResult struct {
	Deleted int
	// Uncommitted is set if there are objects of a later generation, which were left alone.
	Uncommitted bool
	// ListLost is set if the object of the manifest or of a page is missing.
	ListLost error
	// Unlisted is set if the manifest has segments that are marked Lost.
	Unlisted bool
	// Unreadable has the segments that are missing, archived or damaged, in order.
	Unreadable []Unreadable
}

// Unreadable is a run of segments that are all lost, or all archived.
type Unreadable struct {
	Base, End ids.Offset
	Cause     error // of the first
}

// Sweep lists a partition's objects, compares them with m, and deletes those that m does not reach.
// m must be the manifest of a committed generation, whose commit object must have been written.
// Objects of later generations stay, as do those for which spare returns true. After an error, the
// result has only the number of deleted objects. It deletes nothing once it has found an object lost,
// because a rebuild may need what m does not reach. It verifies the segments that are suspected.
//
// Its memory does not grow with the number of intact segments.
func (b *Bucket) Sweep(ctx context.Context, m *Manifest, generation int64, spare func(key string) bool) (SweepResult, error) {
	commits, err := b.listNumbered(ctx, m.Partition.CommitsPrefix())
	if err != nil {
		return SweepResult{}, err
	}
	if err := b.checkSweepable(ctx, m, generation, commits); err != nil {
		return SweepResult{}, err
	}
	next, stop := iter.Pull2(b.Segments(ctx, m, 0))
	defer stop()
	s := &sweep{bucket: b, partition: m.Partition, generation: generation, spare: spare, next: next, lists: map[string]bool{}}
	if !m.ID.IsZero() {
		s.lists[m.Partition.ManifestKey(m.ID)] = true
	}
	for _, page := range m.Pages {
		s.lists[m.Partition.pageKey(page.ID)] = true
	}
	s.cleared = map[ObjectID]bool{}
	for _, id := range b.suspects.of(m.Partition) {
		s.cleared[id] = true
	}
	s.advance(ctx)
	err = b.store.List(ctx, m.Partition.objectsPrefix(), func(o objstore.Object) bool {
		s.visit(ctx, o)
		return s.err == nil
	})
	if err == nil {
		s.finish(ctx, commits)
		err = s.err
	}
	if err != nil {
		return SweepResult{Deleted: s.result.Deleted}, err // what was not listed is not missing
	}
	b.suspects.clear(m.Partition, s.cleared)
	return s.result, nil
}

// checkSweepable returns an error if the commit objects say that a reader needs what m does not reach.
// A commit object that is lost or archived says nothing, and the sweep must find what else is.
func (b *Bucket) checkSweepable(ctx context.Context, m *Manifest, generation int64, commits []int64) error {
	key := m.Partition.CommitKey(generation)
	if len(commits) > 0 && commits[len(commits)-1] < generation {
		return fmt.Errorf("garbage cannot be deleted before %s is written", key)
	}
	c, err := b.Commit(ctx, m.Partition, generation)
	switch {
	case IsLost(err) || errors.Is(err, objstore.ErrArchived):
		return nil
	case err == nil && c.Manifest != m.ID:
		return fmt.Errorf("%s does not name manifest %s: %w", key, m.ID, ErrOtherCommit)
	}
	return err
}

// sweep merges a listing with the segments of a manifest, which are in the same order.
type sweep struct {
	bucket     *Bucket
	partition  Partition
	generation int64
	spare      func(key string) bool

	lists    map[string]bool // the keys of the manifest and its pages that were not listed yet
	next     func() (Segment, error, bool)
	expected Segment // the next segment of the manifest
	key      string  // its key, or "" after the last
	previous string  // the last key of the listing

	cleared map[ObjectID]bool // the suspects, which are true unless they were found damaged
	lost    bool              // a segment is missing or damaged

	garbage []string // not deleted yet
	result  SweepResult
	err     error // once it is set, nothing more is deleted
}

// advance expects the next segment that the listing must have, and checks those before it one by one.
func (s *sweep) advance(ctx context.Context) {
	segment, err, ok := s.next()
	for s.partition.isAway(segment) {
		s.expected = segment
		s.checkAway(ctx)
		segment, err, ok = s.next()
	}
	s.expected = segment
	s.key = ""
	if err != nil {
		s.err = err
	} else if ok {
		s.key = s.partition.SegmentKey(segment)
	}
}

func (s *sweep) visit(ctx context.Context, o objstore.Object) {
	if o.Key <= s.previous {
		// The merge would take live segments for garbage.
		s.err = fmt.Errorf("the bucket lists %s after %s, but its listings must be in order", o.Key, s.previous)
		return
	}
	s.previous = o.Key
	for s.key != "" && s.key < o.Key {
		s.missing()
		s.advance(ctx)
	}
	id, ours := s.partition.parseObjectKey(o.Key)
	switch {
	case s.err != nil || !ours:
	case o.Key == s.key:
		s.check(ctx, o)
		s.advance(ctx)
	case s.lists[o.Key]:
		delete(s.lists, o.Key)
	case id.Generation > s.generation:
		s.result.Uncommitted = true
	default:
		s.discard(ctx, o.Key)
	}
}

// check compares the object of the expected segment with its entry.
func (s *sweep) check(ctx context.Context, o objstore.Object) {
	switch {
	case o.Archived:
		s.unreadable(fmt.Errorf("%s: %w", s.key, objstore.ErrArchived))
	case o.Size != s.expected.ObjectBytes():
		s.unreadable(fmt.Errorf("%s: %w", s.key, objstore.ErrSize))
	case s.cleared[s.expected.ID]:
		err := s.bucket.Verify(ctx, s.partition, s.expected)
		if IsLost(err) {
			s.cleared[s.expected.ID] = false
			s.unreadable(err)
		} else {
			s.err = err
		}
	}
}

// checkAway looks for the object of an expected segment that is borrowed from elsewhere.
func (s *sweep) checkAway(ctx context.Context) {
	if s.err != nil {
		return
	}
	check := s.bucket.checkSegmentPresent
	_, suspected := s.cleared[s.expected.ID]
	if suspected {
		check = s.bucket.Verify
	}
	err := check(ctx, s.partition, s.expected)
	if err == nil {
		return
	}
	err = fmt.Errorf("the restored records are in %s: %w", s.partition.ObjectName(s.expected), err)
	if !IsLost(err) && !errors.Is(err, objstore.ErrArchived) {
		s.err = err
		return
	}
	if suspected {
		s.cleared[s.expected.ID] = false
	}
	s.unreadable(err)
}

// missing accounts for an expected segment that the listing lacks.
func (s *sweep) missing() {
	if s.expected.Lost {
		s.result.Unlisted = true
		s.unreadable(errUnlisted(s.expected))
	} else {
		s.unreadable(fmt.Errorf("%s: %w", s.key, fs.ErrNotExist))
	}
}

// unreadable adds the expected segment to the result.
func (s *sweep) unreadable(cause error) {
	s.lost = s.lost || IsLost(cause)
	runs := s.result.Unreadable
	if n := len(runs); n > 0 && runs[n-1].End == s.expected.Base && IsLost(runs[n-1].Cause) == IsLost(cause) {
		runs[n-1].End = s.expected.End
		return
	}
	s.result.Unreadable = append(runs, Unreadable{Base: s.expected.Base, End: s.expected.End, Cause: cause})
}

func (s *sweep) discard(ctx context.Context, key string) {
	if s.spare(key) {
		return
	}
	s.garbage = append(s.garbage, key)
	if len(s.garbage) >= deleteKeysMax {
		s.flush(ctx)
	}
}

func (s *sweep) flush(ctx context.Context) {
	if s.lost || s.result.ListLost != nil {
		s.garbage = nil
	}
	if s.err != nil || len(s.garbage) == 0 {
		return
	}
	s.err = s.bucket.Delete(ctx, s.garbage)
	if s.err == nil {
		s.result.Deleted += len(s.garbage)
	}
	s.garbage = nil
}

// finish accounts for what the listing lacked, and deletes the commit objects of earlier generations.
func (s *sweep) finish(ctx context.Context, commits []int64) {
	for s.err == nil && s.key != "" {
		s.missing()
		s.advance(ctx)
	}
	for key := range s.lists {
		s.result.ListLost = fmt.Errorf("%s: %w", key, fs.ErrNotExist)
	}
	for _, generation := range commits {
		if generation < s.generation {
			s.discard(ctx, s.partition.CommitKey(generation))
		}
	}
	s.flush(ctx)
}
