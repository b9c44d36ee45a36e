package compact

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
)

func TestPlanCleaning(t *testing.T) {
	// Five segments of 10 offsets, the last one active; each of 100 bytes, its newest record 10 ms
	// younger than that of the one before, its first batch 5 ms older than its newest record.
	state := func(change func(*LogState)) *LogState {
		st := &LogState{End: 50, LastStable: 50, Durable: 50, NowMs: 1000}
		for i := range int64(5) {
			st.Segments = append(st.Segments, SegmentState{Base: ids.Offset(10 * i), SizeBytes: 100, NewestMs: 900 + 10*i, FirstMs: 895 + 10*i})
		}
		if change != nil {
			change(st)
		}
		return st
	}
	cfg := func(change func(*Config)) *Config {
		c := defaultConfig()
		if change != nil {
			change(&c)
		}
		return &c
	}
	for _, c := range []struct {
		name   string
		change func(*LogState)
		cfg    func(*Config)
		want   Plan
	}{
		{"never cleaned: all but the active segment", nil, nil, Plan{0, 40, 0, 400, 0}},
		{"from where the last cleaning ended", func(s *LogState) { s.Cleaned = 20 }, nil, Plan{20, 40, 200, 200, 0}},
		{"which may be within a segment", func(s *LogState) { s.Cleaned = 25 }, nil, Plan{25, 40, 300, 200, 0}},
		{"everything is clean", func(s *LogState) { s.Cleaned = 40 }, nil, Plan{40, 40, 400, 0, 0}},
		{"clean into the active segment", func(s *LogState) { s.Cleaned = 45 }, nil, Plan{45, 40, 400, 0, 0}},
		{"the log start is later", func(s *LogState) { s.Cleaned, s.Start = 5, 15 }, nil, Plan{15, 40, 200, 300, 0}},
		{"cut below what was cleaned", func(s *LogState) { s.Cleaned, s.End = 60, 50 }, nil, Plan{0, 40, 0, 400, 0}},
		{"an open transaction", func(s *LogState) { s.LastStable = 30 }, nil, Plan{0, 30, 0, 300, 0}},
		{"which begins within a segment", func(s *LogState) { s.LastStable = 29 }, nil, Plan{0, 20, 0, 200, 0}},
		{"or in the first", func(s *LogState) { s.LastStable = 9 }, nil, Plan{0, 0, 0, 0, 0}},
		{"below what was cleaned", func(s *LogState) { s.LastStable, s.Cleaned = 9, 15 }, nil, Plan{15, 10, 200, 0, 0}},
		{"what is not synced", func(s *LogState) { s.Durable = 35 }, nil, Plan{0, 30, 0, 300, 0}},
		{"too young", nil, func(c *Config) { c.MinCompactionLagMs = 85 }, Plan{0, 20, 0, 200, 0}},
		{"just old enough", nil, func(c *Config) { c.MinCompactionLagMs = 80 }, Plan{0, 30, 0, 300, 0}},
		{"a young one stops older ones behind it", func(s *LogState) { s.Segments[1].NewestMs = 999 }, func(c *Config) { c.MinCompactionLagMs = 10 },
			Plan{0, 10, 0, 100, 0}},
		{"a young one that is clean does not", func(s *LogState) { s.Segments[1].NewestMs, s.Cleaned = 999, 20 }, func(c *Config) { c.MinCompactionLagMs = 10 },
			Plan{20, 40, 200, 200, 0}},
		{"too old", nil, func(c *Config) { c.MaxCompactionLagMs = 100 }, Plan{0, 40, 0, 400, 5}},
		{"not too old", nil, func(c *Config) { c.MaxCompactionLagMs = 105 }, Plan{0, 40, 0, 400, 0}},
		{"the clean ones do not count", func(s *LogState) { s.Cleaned = 20 }, func(c *Config) { c.MaxCompactionLagMs = 80 }, Plan{20, 40, 200, 200, 5}},
		{"nor do those without a time", func(s *LogState) { s.Segments[0].FirstMs = -1 }, func(c *Config) { c.MaxCompactionLagMs = 95 }, Plan{0, 40, 0, 400, 0}},
	} {
		if got := NewPlan(state(c.change), cfg(c.cfg)); got != c.want {
			t.Errorf("%s: %+v, want %+v", c.name, got, c.want)
		}
	}
}

func TestWhenCleaningIsDue(t *testing.T) {
	cfg := defaultConfig()
	cfg.CompactPolicy = true
	for _, c := range []struct {
		p    Plan
		want string // how the reason begins
	}{
		{Plan{DirtyBytes: 100, CleanBytes: 99}, "50 % of it is dirty"},
		{Plan{DirtyBytes: 100, CleanBytes: 100}, ""},
		{Plan{DirtyBytes: 1, CleanBytes: 100, OverdueMs: 7}, "max.compaction.lag.ms is exceeded by 7 ms"},
		{Plan{CleanBytes: 100, OverdueMs: 7}, ""},
		{Plan{}, ""},
	} {
		why, due := c.p.Due(&cfg)
		if due != (c.want != "") || !strings.HasPrefix(why, c.want) {
			t.Errorf("%+v: %v, %q, want %q", c.p, due, why, c.want)
		}
	}
	cfg.MinCleanableRatio = 0
	if _, due := (&Plan{CleanBytes: 100}).Due(&cfg); due {
		t.Error("a clean log is to be cleaned")
	}
	cfg.CompactPolicy = false
	if _, due := (&Plan{DirtyBytes: 100}).Due(&cfg); due {
		t.Error("a log that is not to be compacted is to be cleaned")
	}
}

func TestGroupSegments(t *testing.T) {
	cfg := defaultConfig()
	cfg.SegmentBytes, cfg.IndexBytes = 100, 50
	const far = math.MaxInt32
	for _, c := range []struct {
		name string
		segs []SegmentSize
		end  ids.Offset
		want []int
	}{
		{"none", nil, 10, nil},
		{"as many as fit", []SegmentSize{{0, 30, 1, 1}, {10, 30, 1, 1}, {20, 40, 1, 1}, {30, 1, 1, 1}}, 40, []int{3, 1}},
		{"one that is too large stays alone", []SegmentSize{{0, 130, 1, 1}, {10, 30, 1, 1}, {20, 40, 1, 1}}, 40, []int{1, 2}},
		{"offset indexes", []SegmentSize{{0, 1, 30, 1}, {10, 1, 20, 1}, {20, 1, 1, 1}}, 40, []int{2, 1}},
		{"time indexes", []SegmentSize{{0, 1, 1, 51}, {10, 1, 1, 50}, {20, 1, 1, 1}}, 40, []int{1, 1, 1}},
		{"offsets that fit", []SegmentSize{{5, 1, 1, 1}, {10, 1, 1, 1}, {6 + far, 1, 1, 1}}, 7 + far, []int{2, 1}},
		{"offsets that do not fit", []SegmentSize{{5, 1, 1, 1}, {10, 1, 1, 1}, {7 + far, 1, 1, 1}}, 8 + far, []int{1, 2}},
	} {
		if got := GroupSegments(c.segs, c.end, &cfg); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}

// defaultConfig returns Kafka's defaults.
func defaultConfig() Config {
	return Config{SegmentBytes: 1 << 30, IndexBytes: 10 << 20, MinCleanableRatio: 0.5, MaxCompactionLagMs: math.MaxInt64}
}
