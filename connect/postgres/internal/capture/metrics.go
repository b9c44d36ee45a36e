package capture

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/moldau/moldau/connect/postgres/internal/catalog"
)

// measureTimeout bounds one measurement, with its login.
const measureTimeout = 30 * time.Second

func (k *tracker) registerMetrics(metrics prometheus.Registerer) error {
	k.repairs.Unrepaired = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "moldau_connect_postgres_unrepaired_changes_total",
		Help: "Changes of tables that have no events and that no snapshot repairs. The log names each.",
	})
	obstructed := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "moldau_connect_postgres_snapshots_obstructed",
		Help: "Tables whose snapshot cannot go on. Its progress has the cause.",
	}, func() float64 { return float64(k.ledger.Obstructed()) })
	k.surveys.findings = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "moldau_connect_postgres_findings",
		Help: "Findings about the config and the tables as they are now, such as a table that is not published. The log names each.",
	})
	return errors.Join(metrics.Register(k.surveys.findings), metrics.Register(k.repairs.Unrepaired), metrics.Register(obstructed))
}

// slotWatch measures the slot on a connection of its own, because the lag matters most when the task
// is stuck. The gauges are NaN while the slot cannot be seen.
type slotWatch struct {
	cfg           *Config
	db            catalog.DB
	lag, retained prometheus.Gauge
}

func watchSlot(cfg *Config, metrics prometheus.Registerer) (stop func(), _ error) {
	w := &slotWatch{
		cfg: cfg,
		lag: prometheus.NewGauge(prometheus.GaugeOpts{Name: "moldau_connect_postgres_slot_lag_bytes",
			Help: "Bytes of write-ahead log after the position that is confirmed to the replication slot."}),
		retained: prometheus.NewGauge(prometheus.GaugeOpts{Name: "moldau_connect_postgres_slot_retained_bytes",
			Help: "Bytes of write-ahead log that the replication slot keeps on the database's disk."}),
	}
	w.show(nil)
	if err := errors.Join(metrics.Register(w.lag), metrics.Register(w.retained)); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		defer w.disconnect()
		for tick := time.Tick(cfg.StatusInterval); ctx.Err() == nil; {
			w.show(w.measure(ctx))
			select {
			case <-tick:
			case <-ctx.Done():
			}
		}
	})
	return func() { cancel(); running.Wait() }, nil
}

func (w *slotWatch) measure(ctx context.Context) (slot *catalog.Slot) {
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	var err error
	if w.db.Conn == nil {
		w.db, err = w.cfg.Server.Connect(ctx)
	}
	if err == nil {
		slot, err = w.db.Slot(ctx, w.cfg.Slot)
	}
	if err != nil {
		w.disconnect() // Poll reports what is wrong with the server
	}
	return slot
}

func (w *slotWatch) show(slot *catalog.Slot) {
	lag, retained := math.NaN(), math.NaN()
	if slot != nil {
		lag, retained = float64(slot.Lag), float64(slot.Retained)
	}
	w.lag.Set(lag)
	w.retained.Set(retained)
}

func (w *slotWatch) disconnect() {
	if w.db.Conn != nil {
		catalog.Close(w.db)
		w.db.Conn = nil
	}
}
