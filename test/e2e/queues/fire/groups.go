//go:build linux

package main

import (
	"fmt"
	"strings"
	"time"
)

const (
	topic        = "jobs"
	deadTopic    = "dead"
	partitions   = 4
	lockDuration = 3 * time.Second
)

// A group is a share group and what it promises.
type group struct {
	name string
	// ordered switches on order by key, delays and dead letters.
	ordered bool
	backoff []time.Duration
	limit   int
}

// The plain group would drop a record at its limit, which the journals could not tell from a loss.
// Its limit is therefore out of reach.
var groups = []group{
	{name: "plain", limit: 10},
	{name: "ordered", ordered: true, backoff: []time.Duration{500 * time.Millisecond, time.Second}, limit: 4},
}

func (g *group) configs() map[string]string {
	configs := map[string]string{
		"share.auto.offset.reset":       "earliest",
		"share.record.lock.duration.ms": fmt.Sprint(lockDuration.Milliseconds()),
		"share.delivery.count.limit":    fmt.Sprint(g.limit),
	}
	if g.ordered {
		var steps []string
		for _, step := range g.backoff {
			steps = append(steps, step.String())
		}
		configs["share.retry.backoff"] = strings.Join(steps, ",")
		configs["share.key.order.enable"] = "true"
		configs["share.delay.enable"] = "true"
		configs["errors.deadletterqueue.topic.name"] = deadTopic
	}
	return configs
}

// backoffAfter returns how long a record waits after its nth delivery.
func (g *group) backoffAfter(n int32) time.Duration {
	if len(g.backoff) == 0 {
		return 0
	}
	return g.backoff[min(int(n), len(g.backoff))-1]
}
