package log

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// stalledStore starts a store in which op blocks, until the test ends, for files whose name contains
// part. It returns the number of blocked calls too.
func stalledStore(t *testing.T, op vfs.Op, part string) (*Store, *atomic.Int32) {
	t.Helper()
	disk := vfs.NewFault(vfs.NewMem())
	s := openedStore(t, storeConfig(disk, "/a"))
	var blocked atomic.Int32
	release := make(chan struct{})
	disk.SetHook(func(e vfs.Event) {
		if e.Op == op && strings.Contains(e.Name, part) {
			blocked.Add(1)
			<-release
		}
	})
	s.Start()
	t.Cleanup(func() {
		close(release)
		closedStore(t, s)
	})
	return s, &blocked
}

// shortLivedLog creates a log with one record, and a retention.ms and flush.ms of a second.
func shortLivedLog(t *testing.T, s *Store, topic string) *Log {
	t.Helper()
	cfg := DefaultConfig()
	cfg.RetentionMs = 1000
	cfg.FlushMs = 1000
	l, err := s.Create(partition(topic, 0), testTopicID(topic), cfg)
	if err != nil {
		t.Fatal(err)
	}
	appendValues(t, l, "x")
	return l
}

func TestSlowRemovalDelaysNoFlushAndNoOtherRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, blocked := stalledStore(t, vfs.OpRemove, segment.DeletedSuffix)
		l := shortLivedLog(t, s, "t")
		shortLivedLog(t, s, "u")
		time.Sleep(3 * time.Minute)
		if got := blocked.Load(); got != 2 {
			t.Errorf("%d logs are removing segments, want 2", got)
		}
		appendValues(t, l, "y")
		time.Sleep(3 * time.Second)
		if l.DurableEnd() != l.EndOffset() {
			t.Error("flush.ms has passed and the record is not synced")
		}
	})
}

func TestSlowCheckpointDelaysNoFlushAndNoRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, blocked := stalledStore(t, vfs.OpSync, "recovery-point")
		l := shortLivedLog(t, s, "t")
		time.Sleep(3 * time.Minute)
		if blocked.Load() == 0 {
			t.Fatal("no checkpoint has begun")
		}
		appendValues(t, l, "y")
		time.Sleep(3 * time.Second)
		if l.DurableEnd() != l.EndOffset() {
			t.Error("flush.ms has passed and the record is not synced")
		}
		time.Sleep(10 * time.Minute)
		if l.StartOffset() != l.EndOffset() {
			t.Error("retention.ms has passed and the record is still there")
		}
	})
}
