package log

import (
	"testing"

	"github.com/moldau/moldau/internal/storage/vfs"
)

// Connections and logs have one limit of open files: what connections take is closed here at once, and may be open again
// when they have gone.
func TestFilesAreLent(t *testing.T) {
	cfg := storeConfig(vfs.NewMem(), "/data")
	cfg.OpenFilesMax = 8
	s := openedStore(t, cfg)
	var logs []*Log
	for i := range int32(10) {
		logs = append(logs, createdLog(t, s, partition("t", i)))
	}
	write := func(lent, open int) {
		t.Helper()
		for _, l := range logs {
			appendValues(t, l, "x")
		}
		if got := s.files.Len(); got != open {
			t.Errorf("%d files are open with %d lent, not %d", got, lent, open)
		}
	}
	write(0, 8)
	s.LendFiles(5)
	if got := s.files.Len(); got != 3 {
		t.Errorf("%d files are open after 5 of 8 were lent", got)
	}
	write(5, 3)
	s.LendFiles(-2)
	write(3, 5)
	s.LendFiles(100)
	write(103, 1)
	for _, l := range logs {
		if got := valuesOf(t, l); len(got) != 4 {
			t.Errorf("%v has %q", l.TopicPartition(), got)
		}
	}
	closedStore(t, s)
}
