package measure

import (
	"os"
	"path/filepath"
	"testing"
)

func TestDiskCounters(t *testing.T) {
	name := filepath.Join(t.TempDir(), "stat")
	if err := os.WriteFile(name, []byte("  1 2 3 4 5 6 7 8 9 10 11\n"), 0o644); err != nil { // an old kernel's
		t.Fatal(err)
	}
	k := ReadKernel(name).Since(Kernel{Written: 512, InFlight: 5})
	if k.Read != 3*512 || k.Written != 6*512 || k.InFlight != 9 || k.Busy != 10 || k.Flushes != 0 {
		t.Errorf("%+v", k)
	}
}
