package registry

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// metrics returns api with its requests counted, and the handler of /metrics.
func (s *Service) metrics(api http.Handler) (counted, scrape http.Handler) {
	gauge := func(name, help string, value func() int) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 {
			if !s.isReady() {
				return 0
			}
			return float64(value())
		})
	}
	requests := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "moldau_registry_requests_total", Help: "Requests to the schema registry's API.",
	}, []string{"method", "code"})
	all := prometheus.NewRegistry()
	all.MustRegister(
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), requests,
		gauge("moldau_registry_subjects", "Subjects, including soft-deleted ones.", func() int {
			subjects, _ := s.backend.Store.State().Size()
			return subjects
		}),
		gauge("moldau_registry_schemas", "Schema ids, including soft-deleted ones.", func() int {
			_, ids := s.backend.Store.State().Size()
			return ids
		}),
		gauge("moldau_registry_healthy", "1 if this instance is ready and has found no problem with its topic, and else 0.", func() int {
			if s.backend.Store.Problem() == nil {
				return 1
			}
			return 0
		}),
		gauge("moldau_registry_sync_age_seconds", "Time since this instance last knew that it had read its whole topic.", func() int {
			return int(s.backend.Store.SinceCurrent().Seconds())
		}),
		gauge("moldau_registry_lost_ids", "Ids that this instance found missing from the end of its topic.", func() int {
			return s.backend.Store.LostIDs()
		}),
		gauge("moldau_registry_deleted_records", "Records that were deleted from the start of the topic.", func() int {
			return s.backend.Store.StartOffset()
		}),
		gauge("moldau_registry_writer", "1 if this instance is the writer, and else 0.", func() int {
			if w, _ := s.backend.Member.Writer(); s.backend.Member.Is(w) {
				return 1
			}
			return 0
		}),
	)
	return promhttp.InstrumentHandlerCounter(requests, api), promhttp.HandlerFor(all, promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError})
}
