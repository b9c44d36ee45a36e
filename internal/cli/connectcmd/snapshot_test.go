package connectcmd

import (
	"slices"
	"testing"

	"github.com/moldau/moldau/internal/connect/store"
)

func TestSnapshotNotes(t *testing.T) {
	list := []store.TableSnapshot{
		{Table: "public.other", State: "waiting", Reason: "requested", EstimatedRows: -1},
		{Table: "public.orders", State: "running", Reason: "requested", Rows: 7, EstimatedRows: 9},
	}
	want := []string{"has a snapshot of public.orders: running, 7 of about 9 rows; 1 more to come"}
	if notes := snapshotNotes(list); !slices.Equal(notes, want) {
		t.Errorf("got %q", notes)
	}
}
