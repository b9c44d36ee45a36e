package capture

import (
	"errors"
	"math"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/moldau/moldau/connect/mysql/internal/catalog"
	"github.com/moldau/moldau/connect/mysql/internal/position"
	"github.com/moldau/moldau/connect/mysql/internal/tracked"
)

type metrics struct {
	unrepaired           prometheus.Counter
	lagBytes, lagSeconds prometheus.Gauge
}

func (m *metrics) register(r prometheus.Registerer, tables *tracked.Ledger) error {
	m.unrepaired = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "moldau_connect_mysql_unrepaired_changes_total",
		Help: "Changes of tables that have no events and that no snapshot repairs. The log names them.",
	})
	m.lagBytes = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "moldau_connect_mysql_lag_bytes",
		Help: "Bytes of the binary log that the task has yet to read. NaN while it does not stream.",
	})
	m.lagSeconds = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "moldau_connect_mysql_lag_seconds",
		Help: "The age of the last transaction when it was read, or 0 if the server has no more. NaN while the task does not stream.",
	})
	obstructed := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "moldau_connect_mysql_snapshots_obstructed",
		Help: "Tables whose snapshot cannot go on. Its progress has the cause.",
	}, func() float64 { return float64(tables.Obstructed()) })
	m.forgetLag()
	return errors.Join(r.Register(obstructed), r.Register(m.unrepaired), r.Register(m.lagBytes), r.Register(m.lagSeconds))
}

func (m *metrics) forgetLag() {
	m.lagBytes.Set(math.NaN())
	m.lagSeconds.Set(math.NaN())
}

// bytesAfter returns the size of the log after a mark.
func bytesAfter(files []catalog.File, mark position.Mark) (size int64) {
	for _, f := range slices.Backward(files) {
		if size += f.Size; f.Name == mark.File {
			return max(size-mark.Offset, 0)
		}
	}
	return size
}
