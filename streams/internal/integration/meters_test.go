package integration

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// histogram returns the only series of a histogram.
func (i *instance) histogram(name string) *dto.Histogram {
	i.env.Helper()
	registry := prometheus.NewPedanticRegistry()
	i.env.Must(registry.Register(i.Collector()))
	families, err := registry.Gather()
	i.env.Must(err)
	for _, family := range families {
		if family.GetName() == "moldau_streams_"+name && len(family.Metric) == 1 {
			return family.Metric[0].GetHistogram()
		}
	}
	i.env.Fatalf("%s does not have exactly one series", name)
	return nil
}

func TestLatencyAndStoreMetrics(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		dir := t.TempDir()
		e.countOnce(dir, keys, 1)
		anHourAgo := time.Now().Add(-time.Hour).UnixMilli()
		e.Produce(timed("in", "key0", "x", anHourAgo), timed("in", "key0", "x", anHourAgo), timed("in", "key0", "x", anHourAgo))
		a := e.startIn(dir, count())
		wait.NoError(e, func() error {
			writes, hits := a.metric("store_writes_total"), a.metric("store_cache_hits_total")
			return expect(writes >= 3 && hits >= 2, "%v writes and %v hits", writes, hits)
		})
		wait.NoError(e, func() error {
			return expect(a.histogram("commit_latency_seconds").GetSampleCount() > 0, "no commit is counted")
		})
		if misses, bytes := a.metric("store_cache_misses_total"), a.metric("store_disk_bytes"); misses < 1 || bytes == 0 {
			t.Errorf("%v misses and %v bytes on disk", misses, bytes)
		}
		if h := a.histogram("end_to_end_latency_seconds"); h.GetSampleSum() < 3600*float64(h.GetSampleCount()) || h.GetSampleCount() == 0 {
			t.Errorf("the end-to-end latency is %v, want an hour or more", h)
		}
		if h := a.histogram("processing_latency_seconds"); h.GetSampleCount() == 0 {
			t.Error("the processing latency has no sample")
		}
	})
}
