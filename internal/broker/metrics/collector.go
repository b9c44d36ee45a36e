package metrics

import (
	"context"
	"log/slog"
	"runtime/debug"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// collectTimeout is how long scrapes wait for a collector. Prometheus gives up after 10 s by default.
const collectTimeout = 3 * time.Second

// collector runs a function for each scrape, and never twice at once: scrapes that overlap share a
// run. So the function may keep state without a lock, and one that hangs holds one goroutine.
type collector struct {
	name    string
	collect func(*samples)
	logger  *slog.Logger

	mu struct {
		sync.Mutex
		running *run
	}
}

// run is one call of collector.collect.
type run struct {
	waited context.Context // ends when the call returns, or after collectTimeout
	found  *samples        // guarded by collector.mu; nil until the call has succeeded
}

// Describe implements prometheus.Collector. It describes nothing, because all collectors have a
// series of collectorUp, which the registry would reject as a duplicate.
func (*collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c *collector) Collect(ch chan<- prometheus.Metric) {
	r := c.join()
	<-r.waited.Done()
	c.mu.Lock()
	found := r.found
	c.mu.Unlock()
	ch <- prometheus.MustNewConstMetric(collectorUp.desc, prometheus.GaugeValue, oneIf(found != nil), c.name)
	if found != nil {
		for _, m := range *found {
			ch <- m
		}
	}
}

// join returns the run that is under way, or starts one.
func (c *collector) join() *run {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.running == nil {
		ctx, cancel := context.WithTimeout(context.Background(), collectTimeout)
		r := &run{waited: ctx}
		c.mu.running = r
		go func() {
			defer cancel()
			found := c.call()
			c.mu.Lock()
			defer c.mu.Unlock()
			r.found, c.mu.running = found, nil
		}()
	}
	return c.mu.running
}

// call returns nil if the function panics: a bug in a metric must not stop the node.
func (c *collector) call() *samples {
	defer func() {
		if cause := recover(); cause != nil {
			c.logger.Error("a metrics collector panicked", "collector", c.name, "panic", cause, "stack", string(debug.Stack()))
		}
	}()
	found := new(samples)
	c.collect(found)
	return found
}
