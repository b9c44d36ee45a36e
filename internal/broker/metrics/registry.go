package metrics

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/prometheus/common/expfmt"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/controller"
)

// scrapesMax is how many scrapes are served at once. Further ones get status 503.
const scrapesMax = 8

// Buckets in seconds. Those of requests reach the usual timeouts of clients.
var (
	requestBuckets = []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30}
	diskBuckets    = requestBuckets[:len(requestBuckets)-1]
)

// Hooks are told of events as they happen, on any goroutine, and never block. A node without
// metrics has the zero value.
type Hooks struct {
	Request          func(server.Completion)
	MetadataEntry    func(controller.EntryStats)
	TransactionEnded func(commit bool)
	Login            func(server.Login)
}

// Registry has the metrics of one node. The Watch methods add the parts of the node as they come to
// exist, each once; scrapes may go on meanwhile.
type Registry struct {
	Hooks Hooks

	cfg      *config.Broker
	registry *prometheus.Registry
	requests *requests
	logger   *slog.Logger
}

// New returns a registry with the metrics of the process, and those that Hooks feed.
func New(cfg *config.Broker, logger *slog.Logger) *Registry {
	r := &Registry{cfg: cfg, registry: prometheus.NewRegistry()}
	r.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	r.logger = slog.New(errorCounter{logger.Handler(), r.counters(loggedErrors).WithLabelValues()})
	r.requests = r.newRequests()
	r.Hooks.Request = r.requests.observe
	if cfg.Roles.Controller {
		r.Hooks.MetadataEntry = r.countEntries()
	}
	if cfg.Roles.Broker {
		logins := r.counters(saslLogins)
		r.Hooks.Login = func(l server.Login) {
			logins.WithLabelValues(label(l.Listener), cmp.Or(l.Mechanism, "none"), string(l.Outcome)).Inc()
		}
		ends := r.counters(transactionEnds)
		byOutcome := map[bool]prometheus.Counter{true: ends.WithLabelValues("commit"), false: ends.WithLabelValues("abort")}
		r.Hooks.TransactionEnded = func(commit bool) { byOutcome[commit].Inc() }
	}
	return r
}

// Logger returns the logger that New was given, with its errors counted.
func (r *Registry) Logger() *slog.Logger { return r.logger }

// Handler serves the metrics.
func (r *Registry) Handler() http.Handler {
	return promhttp.HandlerFor(r.registry, promhttp.HandlerOpts{
		ErrorLog:            slog.NewLogLogger(r.logger.Handler(), slog.LevelDebug), // also told of scrapers that hang up
		ErrorHandling:       promhttp.ContinueOnError,
		MaxRequestsInFlight: scrapesMax,
	})
}

// WriteText writes the metrics in Prometheus's text format. If some cannot be read, it writes the others.
func (r *Registry) WriteText(w io.Writer) error {
	families, unread := r.registry.Gather()
	for _, family := range families {
		if _, err := expfmt.MetricFamilyToText(w, family); err != nil {
			return err
		}
	}
	return unread
}

// Health is what a node can report from its first moment on.
type Health struct {
	Ready       bool
	DiskStalled bool
	Recovered   float64 // the part of the logs that is open
}

// WatchHealth adds the node's identity and health.
func (r *Registry) WatchHealth(health func() Health) {
	rack := r.cfg.Rack
	if rack != "" {
		rack = label(rack)
	}
	r.watch("node", func(s *samples) {
		h := health()
		s.add(nodeInfo, 1, strconv.Itoa(int(r.cfg.NodeID)), r.cfg.Roles.String(), rack)
		s.add(nodeTime, float64(time.Now().UnixMicro())/1e6)
		s.add(nodeReady, oneIf(h.Ready))
		s.add(diskStalled, oneIf(h.DiskStalled))
		s.add(recoveryProgress, h.Recovered)
	})
}

func (r *Registry) watch(name string, collect func(*samples)) {
	r.registry.MustRegister(&collector{name: name, collect: collect, logger: r.logger})
}

func (r *Registry) counters(m *metric) *prometheus.CounterVec {
	vec := prometheus.NewCounterVec(prometheus.CounterOpts{Name: m.name, Help: m.help}, m.labels)
	r.registry.MustRegister(vec)
	return vec
}

func (r *Registry) histograms(m *metric, buckets []float64) *prometheus.HistogramVec {
	vec := prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: m.name, Help: m.help, Buckets: buckets}, m.labels)
	r.registry.MustRegister(vec)
	return vec
}

// errorCounter counts the errors that pass through a handler.
type errorCounter struct {
	slog.Handler
	errors prometheus.Counter
}

func (h errorCounter) Handle(ctx context.Context, line slog.Record) error {
	if line.Level >= slog.LevelError {
		h.errors.Inc()
	}
	return h.Handler.Handle(ctx, line)
}

func (h errorCounter) WithAttrs(attrs []slog.Attr) slog.Handler {
	return errorCounter{h.Handler.WithAttrs(attrs), h.errors}
}

func (h errorCounter) WithGroup(name string) slog.Handler {
	return errorCounter{h.Handler.WithGroup(name), h.errors}
}
