package metrics

import (
	"log/slog"
	"math"
	"net/http/httptest"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/moldau/moldau/internal/base/synctest"
)

func bareRegistry() *Registry {
	return &Registry{registry: prometheus.NewRegistry(), logger: slog.New(slog.DiscardHandler)}
}

// scrape returns the lines of the registry that are no comments.
func scrape(r *Registry) (samples string) {
	w := httptest.NewRecorder()
	r.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	for line := range strings.Lines(w.Body.String()) {
		if line[0] != '#' {
			samples += line
		}
	}
	return samples
}

func TestLabelsAreDistinctText(t *testing.T) {
	for _, name := range []string{"orders", "Bestellungen für 東京", `a"b\c`, strings.Repeat("x", labelBytesMax)} {
		if got := label(name); got != name {
			t.Errorf("label(%q) = %q", name, got)
		}
	}
	long := strings.Repeat("é", 20_000)
	seen := map[string]bool{overflow: true}
	for _, name := range []string{"", `""`, "\xff", "\xfe", "\ufffd", `"\xff"`, `\xff`, "a\nb", "\x1b[2J", "\u202e", overflow, long, long + "x", label(long)} {
		got := label(name)
		if seen[got] || !utf8.ValidString(got) || len(got) > labelBytesMax || strings.ContainsAny(got, "\n\x1b\u202e") {
			t.Errorf("label(%.20q) = %q, which is taken, too long or not text", name, got)
		}
		seen[got] = true
	}
}

func TestRowsBeyondTheLimitOverflow(t *testing.T) {
	r := bareRegistry()
	r.watch("c", func(s *samples) {
		s.addRows([]row{
			{[]string{"d", "t"}, []float64{8, 30}},
			{[]string{"b", "t"}, []float64{2, math.NaN()}},
			{[]string{"a", "t"}, []float64{1, math.NaN()}},
			{[]string{"c", "t"}, []float64{4, 70}},
		}, 2, lagRecords, lagSeconds)
	})
	want := `moldau_collector_up{collector="c"} 1
moldau_group_lag_records{group="(overflow)",topic="(overflow)"} 14
moldau_group_lag_records{group="a",topic="t"} 1
moldau_group_lag_seconds{group="(overflow)",topic="(overflow)"} 70
`
	if got := scrape(r); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestScrapesGoOnWithoutABrokenCollector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, release, calls := bareRegistry(), make(chan struct{}), 0
		r.watch("hangs", func(s *samples) { calls++; <-release; s.add(diskStalled, 0) })
		r.watch("panics", func(*samples) { panic("bug") })
		want := "moldau_collector_up{collector=\"hangs\"} 0\nmoldau_collector_up{collector=\"panics\"} 0\n"
		for range 2 {
			if got := scrape(r); got != want {
				t.Errorf("got\n%swant\n%s", got, want)
			}
		}
		close(release)
		synctest.Wait()
		if got := scrape(r); calls != 2 || !strings.Contains(got, "moldau_disk_stalled 0") {
			t.Errorf("after %d calls, want 2, the scrape is\n%s", calls, got)
		}
	})
}
