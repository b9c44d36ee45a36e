package debugcmd

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// A remoteLog is a partition as of its newest commit object.
type remoteLog struct {
	commit     bucket.Commit
	manifest   *bucket.Manifest
	start, end ids.Offset // of the records that can be read
}

func (l *remoteLog) String() string {
	return fmt.Sprintf("%s:%d", l.commit.Topic, l.commit.Partition.Number)
}

// state describes how the remote log relates to its partition.
func (l *remoteLog) state() string {
	switch {
	case l.commit.Detached:
		return "disabled"
	case l.end < l.commit.Backfill:
		return "backfilling"
	}
	return "tiered"
}

func (r *bucketReader) open(p bucket.Partition) (*remoteLog, error) {
	commit, err := r.LatestCommit(r.ctx, p)
	if err != nil {
		return nil, err
	}
	if commit.Generation == 0 {
		return nil, fmt.Errorf("partition %d of the topic %s has just been deleted", p.Number, p.Topic)
	}
	if commit.Manifest.IsZero() || commit.Detached {
		return newRemoteLog(commit, bucket.EmptyManifest(p, commit.Start)), nil
	}
	m, err := r.Manifest(r.ctx, p, commit.Manifest)
	if err != nil {
		return nil, fmt.Errorf("%s:%d: %w", commit.Topic, p.Number, err)
	}
	return newRemoteLog(commit, m), nil
}

// openOlder opens a partition whose newest commit is lost. It returns nil if no other is intact.
func (r *bucketReader) openOlder(p bucket.Partition) (*remoteLog, error) {
	commit, m, err := r.IntactCommit(r.ctx, p, math.MaxInt64)
	if m == nil {
		return nil, err
	}
	l := newRemoteLog(commit, m)
	r.env.Warn(fmt.Sprintf("the newest commit of %s cannot be read; using the older generation %d, which has offsets %d to %d. "+
		"It lacks later records, and may have some that were deleted since", l, commit.Generation, l.start, l.end-1))
	return l, nil
}

func newRemoteLog(commit bucket.Commit, m *bucket.Manifest) *remoteLog {
	start := max(commit.Start, m.Start)
	return &remoteLog{commit: commit, manifest: m, start: start, end: max(start, m.End)}
}

// eachLog calls visit for the partitions that args select, which is all if there are none. An error
// of one partition does not keep it from the others.
func (r *bucketReader) eachLog(args []string, visit func(*remoteLog) error) error {
	partitions, err := r.selectPartitions(args)
	if err != nil {
		return err
	}
	var errs []error
	for _, p := range partitions {
		l, err := r.open(p)
		if bucket.IsLost(err) {
			errs = append(errs, err)
			l, err = r.openOlder(p)
		}
		if l != nil {
			if err = visit(l); err != nil {
				err = fmt.Errorf("%s: %w", l, err)
			}
		}
		if errors.Is(err, errEnough) {
			break
		}
		if errs = append(errs, err); r.ctx.Err() != nil {
			return r.ctx.Err()
		}
	}
	return errors.Join(errs...)
}

// errEnough ends eachLog without an error.
var errEnough = errors.New("no more partitions are needed")

// selectPartitions takes at most one argument, TOPIC or TOPIC:PARTITION.
func (r *bucketReader) selectPartitions(args []string) ([]bucket.Partition, error) {
	selector := admin.TopicPartition{Partition: admin.AllPartitions}
	var err error
	if len(args) > 0 {
		if selector, err = command.ParseSelector(args[0]); err != nil {
			return nil, err
		}
	}
	all, err := r.listPartitions()
	if err != nil {
		return nil, err
	}
	if selector.Topic != "" {
		id, err := r.findTopic(all, selector.Topic)
		if err != nil {
			return nil, err
		}
		all = slices.DeleteFunc(all, func(p bucket.Partition) bool { return p.Topic != id })
	}
	if selector.Partition == admin.AllPartitions {
		r.warnOfGaps(all)
		return all, nil
	}
	i := slices.IndexFunc(all, func(p bucket.Partition) bool { return p.Number == selector.Partition })
	if i < 0 {
		return nil, fmt.Errorf("%s has no partition %s; moldau debug bucket list shows those that it has", r.url, args[0])
	}
	return all[i : i+1], nil
}

// listPartitions returns the partitions in the order of their topics' ids, and of their numbers.
func (r *bucketReader) listPartitions() ([]bucket.Partition, error) {
	all, err := r.Partitions(r.ctx)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(all, func(a, b bucket.Partition) int {
		return cmp.Or(slices.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Number, b.Number))
	})
	if len(all) > 0 {
		return all, nil
	}
	owners, err := r.OwnerEpochs(r.ctx)
	if err == nil && len(owners) == 0 {
		err = fmt.Errorf("%s has no objects of a cluster; check that it is the brokers' remote.storage.url, including the prefix", r.url)
	}
	return nil, err
}

func (r *bucketReader) warnOfGaps(sorted []bucket.Partition) {
	var previous bucket.Partition
	for i, p := range sorted {
		expected := int32(0)
		if i > 0 && previous.Topic == p.Topic {
			expected = previous.Number + 1
		}
		if p.Number != expected {
			r.env.Warn(fmt.Sprintf("the topic %s has partition %d in the bucket, but not %d; that one was never uploaded, or its commit object is lost", p.Topic, p.Number, expected))
		}
		previous = p
	}
}

// findTopic returns the id of the topic with a name or an id.
func (r *bucketReader) findTopic(all []bucket.Partition, name string) (ids.TopicID, error) {
	if i := slices.IndexFunc(all, func(p bucket.Partition) bool { return p.Topic.String() == name }); i >= 0 {
		return all[i].Topic, nil
	}
	names, err := r.topicNames(all)
	if err != nil {
		return ids.TopicID{}, err
	}
	var match ids.TopicID
	var matches []string
	for id, candidate := range names {
		if candidate == name {
			match, matches = id, append(matches, id.String())
		}
	}
	slices.Sort(matches)
	switch len(matches) {
	case 0:
		return match, fmt.Errorf("%s has no topic %s; moldau debug bucket list shows those that it has", r.url, name)
	case 1:
		return match, nil
	}
	return match, fmt.Errorf("the topic %s was deleted and created again, and the bucket has objects of each; name one by its id: %s", name, strings.Join(matches, ", "))
}

// topicNames reads one commit object of each topic. It warns of a topic that has only damaged ones.
func (r *bucketReader) topicNames(all []bucket.Partition) (map[ids.TopicID]string, error) {
	names := map[ids.TopicID]string{}
	for i, p := range all {
		if _, known := names[p.Topic]; known {
			continue
		}
		commit, err := r.LatestCommit(r.ctx, p)
		if bucket.IsLost(err) {
			if older, m, _ := r.IntactCommit(r.ctx, p, math.MaxInt64); m != nil {
				commit, err = older, nil
			}
		}
		switch {
		case err == nil:
			names[p.Topic] = commit.Topic
		case !bucket.IsLost(err):
			return nil, err
		case i+1 == len(all) || all[i+1].Topic != p.Topic:
			r.env.Warn(fmt.Sprintf("the name of the topic %s is unknown: %v", p.Topic, err))
		}
	}
	return names, nil
}
