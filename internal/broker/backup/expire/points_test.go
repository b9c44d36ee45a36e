package expire

import (
	"testing"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/storage/bucket"
)

func TestOldestToKeep(t *testing.T) {
	var points []bucket.PointID
	for _, n := range []int64{1, 2, 3, 4, 5, 5, 6, 7, 8} {
		points = append(points, bucket.PointID{Number: n, TimeMs: n * 10})
	}
	type hold = metadata.BackupHold
	for _, tt := range []struct {
		name     string
		cutoffMs int64
		disabled bool
		holds    []hold
		want     int64
	}{
		{name: "the point before the cutoff stays", cutoffMs: 35, want: 3},
		{name: "never falls", cutoffMs: 15, want: 2},
		{name: "a number with two points is skipped", cutoffMs: 55, want: 4},
		{name: "the latest stays, and an uncommitted one does not count", cutoffMs: 1000, want: 7},
		{name: "all expire once none are taken", cutoffMs: 1000, disabled: true, want: 8},
		{name: "but not during a restore", cutoffMs: 1000, disabled: true, holds: []hold{{From: 3, Until: metadata.HoldOpen}}, want: 3},
		{name: "a hold keeps its point", cutoffMs: 65, holds: []hold{{From: 3, Until: 6}}, want: 3},
		{name: "until a later one is old enough", cutoffMs: 70, holds: []hold{{From: 3, Until: 6}}, want: 7},
		{name: "holds form a chain", cutoffMs: 70, holds: []hold{{From: 3, Until: 6}, {From: 6, Until: 7}}, want: 3},
	} {
		b := metadata.Backup{Oldest: metadata.RestorePoint(points[1]), Latest: metadata.RestorePoint(points[7]), Holds: tt.holds}
		if got := oldestToKeep(b, points, tt.cutoffMs, !tt.disabled); got.Number != tt.want {
			t.Errorf("%s: the oldest is %d, want %d", tt.name, got.Number, tt.want)
		}
	}
}
