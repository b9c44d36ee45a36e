package backupcmd

import (
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/kafka/backupapi"
)

func TestAWeekOfPointsFitsOnAScreen(t *testing.T) {
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	var all []backupapi.Point
	for i := range 10_000 {
		all = append(all, backupapi.Point{Number: int64(i + 1), Time: start.Add(time.Duration(i) * time.Minute)})
	}
	at, err := command.ParseRestoreTime(timeText(all[99].Time), all[9999].Time)
	if err != nil {
		t.Fatal(err)
	}
	var stdout, stderr strings.Builder
	if err := printPoints(&command.Env{Stdout: &stdout, Stderr: &stderr}, all, lastPoints(all, at, listedDefault), at); err != nil {
		t.Fatal(err)
	}
	rows := strings.Split(strings.TrimSpace(stdout.String()), "\n")
	if len(rows) != 1+listedDefault || !strings.HasPrefix(rows[listedDefault], "100 ") {
		t.Errorf("got %s", &stdout)
	}
	if want := "Listed 20 of 10000 points, which go from 2026-01-01T00:00:00.000Z to "; !strings.HasPrefix(stderr.String(), want) {
		t.Errorf("got %q, want %q", &stderr, want)
	}
	if early := lastPoints(all, start.Add(-1), 0); len(early) > 0 {
		t.Errorf("%d points before the first", len(early))
	}
}
