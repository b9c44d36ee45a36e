package partition

import (
	"sync/atomic"

	"github.com/moldau/moldau/internal/kafka/record"
)

// Traffic holds the counters of one topic on one broker. The topic's replicas share it, so that an
// idle partition has no counters of its own, and no counter decreases when a replica is removed.
type Traffic struct {
	RecordsIn, BytesIn atomic.Int64 // appended as the leader, without duplicates
	BytesOut           atomic.Int64 // in responses to consumers

	ReplicationBytesIn, ReplicationBytesOut atomic.Int64
}

func (t *Traffic) appended(b record.Batch) {
	t.BytesIn.Add(int64(len(b)))
	if !b.Attributes().Control() {
		t.RecordsIn.Add(int64(b.Count()))
	}
}

// ShareTraffic makes the partition count into t. It must be called before the partition is used.
func (p *Partition) ShareTraffic(t *Traffic) { p.traffic = t }

// Traffic returns the counters of the partition's topic.
func (p *Partition) Traffic() *Traffic { return p.traffic }

// Lag returns how many offsets this follower was behind the leader's high watermark after the last
// fetch response. It is meaningless on a leader. It takes no lock.
func (p *Partition) Lag() int64 { return p.lag.Load() }
