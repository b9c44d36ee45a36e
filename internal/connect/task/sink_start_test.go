package task

import (
	"strings"
	"testing"
)

func TestWhereASinkStarts(t *testing.T) {
	type facts = partitionFacts
	for name, c := range map[string]struct {
		change func(*facts) // of a log from 10 to 50, with nothing stored
		want   start        // with parts of its texts
	}{
		"new sink":                    {func(*facts) {}, start{at: 10}},
		"new sink at the end":         {func(f *facts) { f.latest = true }, start{at: 45}},
		"offset of 0.2.0":             {func(f *facts) { f.committed = 20 }, start{at: 20}},
		"offset at the log start":     {func(f *facts) { f.committed = 10 }, start{at: 10}},
		"offset at the log end":       {func(f *facts) { f.committed = 50 }, start{at: 50}},
		"deleted":                     {func(f *facts) { f.committed = 9 }, start{at: 10, gap: "offsets 9 to 9", missed: 1}},
		"deleted before any commit":   {func(f *facts) { f.marked = 4 }, start{at: 10, gap: "offsets 4 to 9", missed: 6}},
		"deleted after the plugin's":  {func(f *facts) { f.resumed = 4 }, start{at: 10, gap: "offsets 4 to 9", missed: 6}},
		"only markers were deleted":   {func(f *facts) { f.resumed, f.committed = 9, 10 }, start{at: 10}},
		"restored target":             {func(f *facts) { f.resumed, f.committed = 4, 30 }, start{at: 10, notice: "offsets 4 to 9"}},
		"rewound below the log start": {func(f *facts) { f.committed, f.marked = 0, 30 }, start{at: 10}},
		"expired":                     {func(f *facts) { f.marked = 30 }, start{at: 10, notice: "offsets 10 to 29 again"}},
		"expired, latest":             {func(f *facts) { f.marked, f.latest = 30, true }, start{at: 30, notice: "goes on at offset 30"}},
		"added, latest":               {func(f *facts) { f.added, f.latest, f.start = true, true, 0 }, start{at: 0}},
		"added and trimmed":           {func(f *facts) { f.added = true }, start{at: 10, gap: "offsets 0 to 9", missed: 10}},
		"beyond the end":              {func(f *facts) { f.committed = 60 }, start{at: 50, gap: "cut back to 50", missed: 10}},
		"restored and regrown":        {func(f *facts) { f.committed, f.resumed, f.restored, f.cut = 20, 40, true, 25 }, start{at: 25, gap: "cut back to 25", missed: 15, pluginAhead: true}},
		"restored after the sink":     {func(f *facts) { f.committed, f.resumed, f.restored, f.cut = 20, 25, true, 25 }, start{at: 25}},
		"restored, sink unknown":      {func(f *facts) { f.resumed, f.restored, f.cut = 40, true, 25 }, start{at: 40, notice: "misses offsets 25 to 39"}},
		"truncated and regrown":       {func(f *facts) { f.committed, f.diverged = 40, 25 }, start{at: 25, gap: "cut back to 25", missed: 15}},
		"truncated under the plugin":  {func(f *facts) { f.resumed, f.diverged = 40, 25 }, start{at: 25, gap: "cut back", missed: 15, pluginAhead: true}},
		"truncated after the plugin":  {func(f *facts) { f.resumed, f.committed, f.diverged = 20, 40, 25 }, start{at: 20}},
		"created again": {func(f *facts) { f.recreated, f.marked, f.committed, f.latest, f.start = true, 30, 30, true, 0 },
			start{at: 0, notice: "had reached offset 30"}},
		"created again under the plugin": {func(f *facts) { f.recreated, f.marked, f.resumed, f.start = true, 30, 30, 0 },
			start{at: 0, gap: "still has offset 30", pluginAhead: true}},
		"no leader":           {func(f *facts) { f.committed, f.start, f.end = 5, unknown, unknown }, start{at: 5}},
		"no leader, new sink": {func(f *facts) { f.start, f.end = unknown, unknown }, start{at: unknown}},
	} {
		f := facts{committed: unknown, resumed: unknown, marked: unknown, diverged: unknown, start: 10, end: 50, visibleEnd: 45}
		c.change(&f)
		got := f.decide()
		has := func(text, part string) bool { return strings.Contains(text, part) && (text == "") == (part == "") }
		if got.at != c.want.at || got.missed != c.want.missed || got.pluginAhead != c.want.pluginAhead || !has(got.gap, c.want.gap) || !has(got.notice, c.want.notice) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
