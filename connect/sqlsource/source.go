package sqlsource

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/sqlsource/internal/db"
)

// idleTime is how long Poll waits for a batch.
const idleTime = 200 * time.Millisecond

// A source hands over what its reader sends.
type source struct {
	results <-chan result
	stop    context.CancelFunc
	reading sync.WaitGroup
	failure error // of the last result
}

type result struct {
	batch connect.Batch
	err   error
}

func newSource(ctx context.Context, task *connect.SourceTask) (connect.Source, error) {
	cfg, err := loadConfig(&task.Connector)
	if err != nil {
		return nil, err
	}
	results := make(chan result)
	r := &reader{cfg: cfg, task: task, results: results, timeout: cfg.CallTimeout, known: map[string]*table{}, noticed: map[string]time.Time{}}
	if err := r.metrics.register(task.Metrics); err != nil {
		return nil, err
	}
	s := &source{results: results}
	ctx, s.stop = context.WithCancel(ctx)
	if cfg.query == "" || r.owns(db.Table{}) {
		s.reading.Go(func() { r.run(ctx) })
	}
	return s, nil
}

// Poll returns no empty batch after an error until the reader works again, so that the status keeps the error.
func (s *source) Poll(ctx context.Context) (connect.Batch, error) {
	var idle <-chan time.Time
	if s.failure == nil {
		idle = time.After(idleTime)
	} else if !connect.IsRetriable(s.failure) {
		return connect.Batch{}, s.failure
	}
	select {
	case r := <-s.results:
		s.failure = r.err
		return r.batch, r.err
	case <-idle:
		return connect.Batch{}, nil
	case <-ctx.Done():
		return connect.Batch{}, ctx.Err()
	}
}

func (s *source) Close() error {
	s.stop()
	s.reading.Wait()
	return nil
}

type metrics struct {
	held   prometheus.Gauge
	missed prometheus.Counter
	rounds prometheus.Counter
}

func (m *metrics) register(with prometheus.Registerer) error {
	m.held = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "moldau_connect_sql_source_held_seconds",
		Help: "How long new rows have been waiting for an open transaction.",
	})
	m.missed = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "moldau_connect_sql_source_missed_rows_total",
		Help: "Rows found behind the offset and left out under errors.missed.records=warn.",
	})
	m.rounds = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "moldau_connect_sql_source_polls_total",
		Help: "How often the task has polled all tables that were due.",
	})
	return errors.Join(with.Register(m.held), with.Register(m.missed), with.Register(m.rounds))
}
