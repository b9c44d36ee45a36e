package metrics

import (
	"strconv"
	"time"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// partitions collects the replicas of a broker. It reads the metadata and atomic values, and none of
// the locks that an append holds while it waits for a disk.
type partitions struct {
	broker Broker
	node   ids.NodeID
	cfg    config.HTTP

	stalls map[*partition.Partition]stall // as of the previous scrape
}

// stall is a last stable offset below the high watermark, and when a scrape first saw it there.
type stall struct {
	offset ids.Offset
	since  time.Time
}

// census is what one scrape adds up.
type census struct {
	*partitions
	now    time.Time
	stalls map[*partition.Partition]stall

	replicas, offline, led, underReplicated, underMinISR, atMinISR float64
	waitingWrites, waitingReads, followerLag                       float64
	topicRows, partitionRows                                       []row
}

func (p *partitions) collect(s *samples) {
	c := census{partitions: p, now: time.Now(), stalls: map[*partition.Partition]stall{}}
	for t, numbers := range p.broker.Hosted().Topics() {
		c.countTopic(t, numbers)
	}
	p.stalls = c.stalls
	s.add(replicas, c.replicas)
	s.add(offlineReplicas, c.offline)
	s.add(ledPartitions, c.led)
	s.add(underReplicated, c.underReplicated)
	s.add(underMinISR, c.underMinISR)
	s.add(atMinISR, c.atMinISR)
	s.add(waitingWrites, c.waitingWrites)
	s.add(waitingReads, c.waitingReads)
	s.add(followerLag, c.followerLag)
	s.addRows(c.topicRows, p.cfg.SeriesMax, recordsIn, bytesIn, bytesOut, replicationIn, replicationOut, topicSize, stableStall)
	s.addRows(c.partitionRows, p.cfg.SeriesMax, partitionStart, partitionEnd, partitionStable, partitionSize, partitionISR)
}

func (c *census) countTopic(t *metadata.Topic, numbers []int32) {
	var traffic *partition.Traffic
	var size int64
	var stalled time.Duration
	for _, i := range numbers {
		state := t.Partitions[i]
		c.replicas++
		p, err := c.broker.Table.ByID(t.ID, i)
		if err != nil {
			c.offline++
			continue
		}
		c.offline += oneIf(p.Log().Err() != nil)
		traffic = p.Traffic()
		size += p.Log().SizeBytes()
		c.waitingReads += float64(p.WatcherCount())
		switch state.Leader {
		case c.node:
			c.countLed(p, state)
			if !t.Link.ReadOnly() || c.broker.Links.Current(t, i) { // or the marker may only be uncopied
				stalled = max(stalled, c.stalledFor(p))
			}
		case ids.NoNode:
		default:
			c.followerLag = max(c.followerLag, float64(p.Lag()))
		}
	}
	if traffic != nil {
		c.topicRows = append(c.topicRows, row{[]string{t.Name}, []float64{
			float64(traffic.RecordsIn.Load()), float64(traffic.BytesIn.Load()), float64(traffic.BytesOut.Load()),
			float64(traffic.ReplicationBytesIn.Load()), float64(traffic.ReplicationBytesOut.Load()), float64(size), stalled.Seconds(),
		}})
	}
}

func (c *census) countLed(p *partition.Partition, state *metadata.Partition) {
	inSync, factor := len(state.ISR), state.ReplicationFactor()
	least := metadata.MinISR(p.Policy().MinInSyncReplicas, factor)
	c.led++
	c.underReplicated += oneIf(inSync < factor)
	c.underMinISR += oneIf(inSync < least)
	c.atMinISR += oneIf(inSync == least)
	c.waitingWrites += float64(p.CommitWaiterCount())
	if c.cfg.PartitionMetrics {
		l, tp := p.Log(), p.TopicPartition()
		c.partitionRows = append(c.partitionRows, row{[]string{tp.Topic, strconv.Itoa(int(tp.Partition))}, []float64{
			float64(l.StartOffset()), float64(l.HighWatermark()), float64(l.LastStableOffset()), float64(l.SizeBytes()), float64(inSync),
		}})
	}
}

// stalledFor does not use the timestamps of records, which producers choose.
func (c *census) stalledFor(p *partition.Partition) time.Duration {
	end := p.Log().HighWatermark() // first, or its advance between the two reads would look like a transaction
	stable := p.Log().LastStableOffset()
	if stable >= end {
		return 0
	}
	s, seen := c.partitions.stalls[p]
	if !seen || s.offset != stable {
		s = stall{stable, c.now}
	}
	c.stalls[p] = s
	return c.now.Sub(s.since)
}
