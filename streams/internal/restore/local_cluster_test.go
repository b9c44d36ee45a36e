package restore

import (
	"testing"

	"github.com/moldau/moldau/streams/internal/disk"
	"github.com/moldau/moldau/streams/internal/state"
)

func TestStateOfAnotherClusterIsRemoved(t *testing.T) {
	dir := t.TempDir()
	for _, start := range []struct {
		cluster string
		kept    bool
	}{{"", false}, {"old", true}, {"old", true}, {"restored", false}, {"restored", true}} {
		db, err := disk.Open(dir, disk.Config{})
		if err != nil {
			t.Fatal(err)
		}
		local := NewLocal(db, nil)
		if _, err := local.UseCluster(start.cluster); err != nil {
			t.Fatal(err)
		}
		backend := db.Backend("s", 0)
		if checkpoint, err := backend.Checkpoint(); err != nil || (checkpoint != nil) != start.kept {
			t.Errorf("in cluster %q the checkpoint is %q, %v", start.cluster, checkpoint, err)
		}
		if err := backend.Apply([]state.Pair{{Key: []byte("k"), Value: []byte("v")}}, []byte("end")); err != nil {
			t.Fatal(err)
		}
		if err := local.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
