package worker

import (
	"slices"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/moldau/moldau/internal/connect/store"
)

// A Metric describes one of the worker's metrics.
type Metric struct {
	Name, Help string
	Labels     []string
	kind       prometheus.ValueType
	value      func(*unit, store.Status) float64 // nil for those in tableValues
}

var (
	taskLabels  = []string{"connector", "task"}
	tableLabels = []string{"connector", "task", "table"}
)

// Metrics are the metrics of each task, which the worker that runs it exports.
var Metrics = []Metric{
	{"moldau_connect_task_state", "1 for the state that the task is in.", []string{"connector", "task", "state"}, prometheus.GaugeValue,
		func(*unit, store.Status) float64 { return 1 }},
	{"moldau_connect_task_stalled", "1 if the task has neither made progress nor been caught up for errors.stall.timeout.ms.", taskLabels, prometheus.GaugeValue,
		func(_ *unit, s store.Status) float64 { return map[bool]float64{true: 1}[s.Progress.Stalled] }},
	{"moldau_connect_task_last_progress_timestamp_seconds", "When the task last wrote records; 0 if it has not.", taskLabels, prometheus.GaugeValue,
		func(_ *unit, s store.Status) float64 { return float64(s.Progress.LastProgress) / 1000 }},
	{"moldau_connect_task_failures_total", "Failures of the task.", taskLabels, prometheus.CounterValue,
		func(_ *unit, s store.Status) float64 { return float64(s.Progress.Failures) }},
	{"moldau_connect_records_written_total", "Records that a source has written to Kafka, or that a sink was given.", taskLabels, prometheus.CounterValue,
		func(_ *unit, s store.Status) float64 { return float64(s.Progress.Records) }},
	{"moldau_connect_records_dropped_total", "Records that transforms have dropped.", taskLabels, prometheus.CounterValue,
		func(u *unit, _ store.Status) float64 { return float64(u.monitor.Dropped.Load()) }},
	{"moldau_connect_records_failed_total", "Records that were left out under errors.tolerance=all.", taskLabels, prometheus.CounterValue,
		func(_ *unit, s store.Status) float64 { return float64(s.Progress.FailedRecords) }},
	{"moldau_connect_dead_letters_total", "Those of them that were sent to the dead-letter topic.", taskLabels, prometheus.CounterValue,
		func(u *unit, _ store.Status) float64 { return float64(u.monitor.DeadLetters.Load()) }},
	{"moldau_connect_records_missed_total", "Offsets that a sink has passed under errors.missed.records=warn.", taskLabels, prometheus.CounterValue,
		func(_ *unit, s store.Status) float64 { return float64(s.Progress.MissedRecords) }},
	{"moldau_connect_task_notices_total", "Times that the task has gone on after missed records, a lost offset, a topic that was created again, or an error that its connector has logged.", taskLabels, prometheus.CounterValue,
		func(u *unit, _ store.Status) float64 { return float64(u.monitor.Notices.Load()) }},
	{"moldau_connect_snapshots_pending", "Snapshots of a source that wait, run or are paused.", taskLabels, prometheus.GaugeValue, pendingSnapshots},
	{Name: snapshotRows, Help: "Rows that the latest snapshot of a table has read.", Labels: tableLabels, kind: prometheus.GaugeValue},
	{Name: snapshotEstimate, Help: "The source's guess at their total, or -1.", Labels: tableLabels, kind: prometheus.GaugeValue},
}

const snapshotRows, snapshotEstimate = "moldau_connect_snapshot_rows", "moldau_connect_snapshot_estimated_rows"

// tableValues are the values of the metrics that a task has for each table with a snapshot.
var tableValues = map[string]func(store.TableSnapshot) int64{
	snapshotRows:     func(s store.TableSnapshot) int64 { return s.Rows },
	snapshotEstimate: func(s store.TableSnapshot) int64 { return s.EstimatedRows },
}

func pendingSnapshots(_ *unit, s store.Status) (n float64) {
	for _, snapshot := range s.Progress.Snapshots {
		if !snapshot.Ended() {
			n++
		}
	}
	return n
}

// samples returns a metric's values for a task, by the value of its third label.
func (m Metric) samples(u *unit) map[string]float64 {
	status := u.monitor.Status()
	if m.value != nil {
		return map[string]float64{string(status.State): m.value(u, status)}
	}
	samples := map[string]float64{}
	for _, s := range slices.Backward(status.Progress.Snapshots) { // those that have ended are last
		samples[s.Table] = float64(tableValues[m.Name](s))
	}
	return samples
}

// Gather implements prometheus.Gatherer, with Metrics and what the tasks' plugins have registered.
func (w *Worker) Gather() ([]*dto.MetricFamily, error) {
	var tasks taskCollector
	w.mu.Lock()
	for id, u := range w.units {
		if !id.IsConnector() {
			tasks = append(tasks, u)
		}
	}
	w.mu.Unlock()
	own := prometheus.NewRegistry()
	own.MustRegister(tasks)
	all := prometheus.Gatherers{own}
	for _, u := range tasks {
		if registry := u.metrics.Load(); registry != nil {
			all = append(all, registry)
		}
	}
	return all.Gather()
}

type taskCollector []*unit

func (taskCollector) Describe(chan<- *prometheus.Desc) {}

func (tasks taskCollector) Collect(out chan<- prometheus.Metric) {
	for _, m := range Metrics {
		desc := prometheus.NewDesc(m.Name, m.Help, m.Labels, nil)
		for _, u := range tasks {
			for label, value := range m.samples(u) {
				labels := []string{u.id.Connector, strconv.Itoa(u.id.Task), label}
				if metric, err := prometheus.NewConstMetric(desc, m.kind, value, labels[:len(m.Labels)]...); err == nil {
					out <- metric
				}
			}
		}
	}
}
