package sqlsource

import (
	"testing"
	"time"

	"github.com/moldau/moldau/connect/sqlsource/internal/db"
	"github.com/moldau/moldau/connect/sqlsource/internal/fields"
)

func TestTimestampsThroughAYear(t *testing.T) {
	for _, name := range []string{"UTC", "Europe/Prague", "America/St_Johns", "Australia/Lord_Howe"} {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		least := "9999"
		for now := time.Date(2024, 12, 31, 0, 0, 0, 0, time.UTC); now.Year() == 2024; now = now.Add(-15 * time.Minute) {
			text := fields.FormatTimestamp(db.WallClock, now, zone)
			least = min(least, text)
			if got := leastTimestamp(db.WallClock, now, zone); got != least {
				t.Fatalf("%s: the least time from %s on is %s, not %s", name, now, least, got)
			}
			if got, loss := fields.ParseTimestamp(db.WallClock, text, zone); loss == nil && !got.Equal(now) {
				t.Fatalf("%s: %s is read as %s in silence", name, now, got)
			}
		}
	}
}
