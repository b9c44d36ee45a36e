package bucket

import (
	"errors"
	"slices"
	"testing"

	"github.com/moldau/moldau/internal/storage/objstore"
)

func (l *leader) latestCommit() Commit {
	l.t.Helper()
	c, err := l.bucket.LatestCommit(l.t.Context(), l.partition)
	l.must(err)
	return c
}

func TestCommitsAreWrittenOnce(t *testing.T) {
	l := newLeader(t)
	if c := l.latestCommit(); c.Generation != 0 {
		t.Fatalf("an empty bucket has the commit %+v", c)
	}
	for range 11 {
		l.grow(1)
	}
	l.putCommit()
	other := Commit{Partition: l.partition, Generation: 11, Manifest: newObjectID(11)}
	if err := l.bucket.PutCommit(t.Context(), other); !errors.Is(err, ErrOtherCommit) {
		t.Errorf("a second commit of a generation gives %v", err)
	}
	if c := l.latestCommit(); c.Generation != 11 || c.Manifest != l.manifest.ID {
		t.Errorf("the latest commit is %+v", c)
	}
	other.Partition.Number = 10
	l.must(l.bucket.PutCommit(t.Context(), other))
	if got, err := l.bucket.Partitions(t.Context()); err != nil || !slices.Equal(got, []Partition{l.partition, other.Partition}) {
		t.Errorf("the partitions are %v, %v", got, err)
	}
}

// A crash between a segment and its manifest left the manifest stale: redpanda-data/redpanda#8959.
// Here the leader crashes after each stage, and its successor goes on from the controller's state.
func TestCrashDuringACommit(t *testing.T) {
	for _, stage := range []string{"segment", "manifest", "controller"} {
		t.Run(stage, func(t *testing.T) {
			l := newLeader(t)
			l.grow(2)
			e := l.edit()
			l.must(e.Replace(t.Context(), l.put(e, 0, 20)))
			l.appendSegments(e, 1)
			switch stage {
			case "manifest":
				_, err := e.Write(t.Context())
				l.must(err)
			case "controller":
				l.accept(e)
			}
			l.forget()
			before := l.keys("")
			result, err := l.sweep()
			if unrecorded := stage == "controller"; (err != nil) != unrecorded || result.Uncommitted == unrecorded || IsLost(err) {
				t.Errorf("the sweep gave %+v, %v", result, err)
			}
			if c := l.latestCommit(); c.Generation != 1 || !slices.Equal(l.keys(""), before) {
				t.Fatalf("objects were deleted while a reader without a broker has %+v", c)
			}
			l.putCommit()
			l.grow(1)
			_, err = l.sweep()
			l.must(err)
			l.expectOnlyReachable()
			if c := l.latestCommit(); c.Manifest != l.manifest.ID || len(l.keys(commitsDir)) != 1 {
				t.Errorf("the latest of the commits %v is %+v", l.keys(commitsDir), c)
			}
		})
	}
}

func TestLatestCommitFollowsTheLeader(t *testing.T) {
	l := newLeader(t)
	l.grow(1)
	l.faulty.SetHook(func(op objstore.Op, key string) objstore.Fault {
		if op == objstore.OpGet && key == l.partition.CommitKey(1) {
			l.grow(1)
			l.memory.Remove(key)
		}
		return objstore.Fault{}
	})
	if c := l.latestCommit(); c.Generation != 2 {
		t.Fatalf("the latest commit is %+v", c)
	}
}
