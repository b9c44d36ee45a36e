package tier

import (
	"testing"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

func TestPurgeLimitFollowsTheLocalLogByTheRetention(t *testing.T) {
	var limit purgeLimit
	began := time.UnixMilli(1_000_000)
	for _, step := range []struct {
		ms          time.Duration
		clean, want ids.Offset
	}{
		{ms: 0, clean: 10, want: 10},
		{ms: 100, clean: 20, want: 10},
		{ms: 150, clean: 30, want: 10}, // too soon for another mark
		{ms: 200, clean: 30, want: 10},
		{ms: 1699, clean: 30, want: 10},
		{ms: 1700, clean: 30, want: 20},
		{ms: 1800, clean: 40, want: 30},
	} {
		limit.advance(step.clean, began.Add(step.ms*time.Millisecond), 1600)
		if limit.offset != step.want {
			t.Errorf("after %d ms the limit is %d, want %d", step.ms, limit.offset, step.want)
		}
	}
}
