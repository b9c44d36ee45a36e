package metrics

import (
	"cmp"
	"reflect"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
)

// clientsMax bounds the series of connections, whose labels any client chooses.
const clientsMax = 200

// requests counts the requests of all listeners.
type requests struct {
	duration        *prometheus.HistogramVec
	errors, in, out *prometheus.CounterVec

	// These spare each request the hashing of its labels. An entry is set by its first request.
	ofClients, ofNodes [kmsg.MaxKey + 1]atomic.Pointer[apiSeries]
}

type apiSeries struct {
	api, origin string
	duration    prometheus.Observer
	in, out     prometheus.Counter
}

func (r *Registry) newRequests() *requests {
	return &requests{
		duration: r.histograms(requestDuration, requestBuckets),
		errors:   r.counters(requestErrors), in: r.counters(requestBytes), out: r.counters(responseBytes),
	}
}

func (r *requests) observe(c server.Completion) {
	s := r.series(c.Key, c.FromNode)
	s.duration.Observe(c.Duration.Seconds())
	s.in.Add(float64(c.RequestBytes))
	s.out.Add(float64(c.ResponseBytes))
	code := c.ErrorCode
	if c.Response != nil {
		code = firstErrorCode(reflect.ValueOf(c.Response))
	}
	switch {
	case code != 0:
		r.errors.WithLabelValues(s.api, s.origin, kerr.TypedErrorForCode(code).Message).Inc()
	case c.Closed:
		r.errors.WithLabelValues(s.api, s.origin, "CONNECTION_CLOSED").Inc()
	}
}

func (r *requests) series(key int16, fromNode bool) *apiSeries {
	slot, origin := &r.ofClients[key], "client"
	if fromNode {
		slot, origin = &r.ofNodes[key], "node"
	}
	s := slot.Load()
	if s == nil {
		api := kmsg.NameForKey(key)
		s = &apiSeries{api, origin, r.duration.WithLabelValues(api, origin), r.in.WithLabelValues(api, origin), r.out.WithLabelValues(api, origin)}
		slot.Store(s)
	}
	return s
}

// produceLatencies returns how many Produce requests of clients fell into each of requestBuckets and
// beyond the last, or nil if there was none.
func (r *requests) produceLatencies() []uint64 {
	var m dto.Metric
	if s := r.ofClients[kmsg.Produce].Load(); s == nil || s.duration.(prometheus.Metric).Write(&m) != nil {
		return nil
	}
	counts, below := make([]uint64, 0, len(requestBuckets)+1), uint64(0)
	for _, b := range m.GetHistogram().GetBucket() {
		counts, below = append(counts, b.GetCumulativeCount()-below), b.GetCumulativeCount()
	}
	return append(counts, m.GetHistogram().GetSampleCount()-below)
}

// collectConnections adds the open connections of a server, and the memory that they use.
func collectConnections(s *samples, srv *server.Server) {
	s.add(requestMemory, float64(srv.Stats().MemoryBytes))
	counts := map[[3]string]int{}
	for who, n := range srv.Connections() {
		counts[[3]string{label(who.Listener), label(cmp.Or(who.SoftwareName, "unknown")), label(cmp.Or(who.SoftwareVersion, "unknown"))}] += n
	}
	rows := make([]row, 0, len(counts))
	for labels, n := range counts {
		rows = append(rows, row{labels[:], []float64{float64(n)}})
	}
	s.addRows(rows, clientsMax, connections)
}
