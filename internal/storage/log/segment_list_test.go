package log

import (
	"testing"

	"github.com/moldau/moldau/internal/storage/vfs"
)

func TestSegmentListNeedsItsSync(t *testing.T) {
	for unsynced, want := range map[string]int{"": 1, segmentListFile: 0} {
		mem := vfs.NewMem()
		s := openedStore(t, crashConfig(&kindsFS{FS: mem, unsynced: unsynced}))
		abortedLog(t, s)
		closedStore(t, s)
		content := readTestFile(t, mem.CrashClone(vfs.NoUnsynced, 0), "/a/"+segmentListFile)
		if got := decodeSegmentLists([]byte(content)).Logs; len(got) != want {
			t.Errorf("with %q unsynced, a power cut leaves the lists %v", unsynced, got)
		}
	}
}
