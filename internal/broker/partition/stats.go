package partition

import (
	"sync/atomic"

	"github.com/moldau/moldau/internal/kafka/record"
)

// Traffic counts what the replicas of one topic on one broker have done. They share it, so that an
// idle partition has no counters, and none goes down when a replica leaves the broker.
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

// ShareTraffic has the partition count into t. It must be called before the partition is in use.
func (p *Partition) ShareTraffic(t *Traffic) { p.traffic = t }

// Traffic returns the counters of the partition's topic.
func (p *Partition) Traffic() *Traffic { return p.traffic }

// Lag returns how many offsets below the leader's high watermark this replica lacked after the
// latest response to its fetches. It has no meaning while the replica leads. It takes no lock.
func (p *Partition) Lag() int64 { return p.lag.Load() }
