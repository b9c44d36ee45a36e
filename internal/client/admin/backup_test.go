package admin

import (
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/kafka/backupapi"
)

func TestBackupFindings(t *testing.T) {
	point := &backupapi.Point{Number: 1}
	tests := map[string]struct {
		status backupapi.Status
		want   string // the only finding
	}{
		"off":          {},
		"sound":        {status: backupapi.Status{Enabled: true, KeyID: "k", Latest: point}},
		"just started": {status: backupapi.Status{Enabled: true, KeyID: "k"}},
		"never had a point": {
			status: backupapi.Status{Enabled: true, KeyID: "k", Overdue: true, AgeMs: 600_000, PendingBytes: 2048},
			want:   "problem: the backup is overdue: there is no restore point after 10m00s, and 2.0 KiB wait",
		},
		"failing": {
			status: backupapi.Status{Enabled: true, KeyID: "k", Latest: point, Overdue: true, AgeMs: 30_000, Problem: "denied"},
			want:   "problem: the backup fails, and the newest restore point is 30s old: denied",
		},
		"no key": {status: backupapi.Status{Enabled: true, Latest: point}, want: "warning: the backup has no key"},
		"a drill without a backup of its own": {
			status: backupapi.Status{Borrowing: []backupapi.Borrowing{{Topic: "a", Bytes: 1}, {Topic: "b", Bytes: 2}}},
			want:   "warning: 3 B of restored records are still read from the backup that they came from: a, b",
		},
	}
	for name, test := range tests {
		h := newHealth(&Cluster{})
		h.judgeBackup(&test.status)
		var got []string
		for _, f := range h.Findings {
			got = append(got, f.Severity+": "+f.What)
		}
		if len(got) != min(1, len(test.want)) || !strings.HasPrefix(strings.Join(got, ""), test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
		if !h.Healthy || (h.Backup != nil) != test.status.Enabled {
			t.Errorf("%s: healthy is %v, and the age %+v", name, h.Healthy, h.Backup)
		}
	}
}
