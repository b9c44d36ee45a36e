package metrics

import (
	"context"
	"math"
	"strconv"
	"time"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/coordinator/group"
	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
)

// groups collects the groups that a broker coordinates, and their lag.
type groups struct {
	broker Broker
	cfg    config.HTTP
	ends   logEnds // of the previous scrape
}

func (g *groups) collect(s *samples) {
	var all []group.Summary
	collectShards(s, "group", g.broker.Groups.Inspect(func(shard runtime.Shard) { all = shard.(*group.Shard).AppendSummaries(all) }))
	if !g.broker.Lease() {
		all = nil // another broker may coordinate them by now, and export them
	}
	states := map[string]float64{}
	rows := make([]row, 0, len(all))
	for _, summary := range all {
		states[summary.State]++
		rows = append(rows, row{[]string{label(summary.Name)}, []float64{float64(summary.Members), float64(summary.Epoch)}})
	}
	for _, state := range group.States() {
		s.add(groupCount, states[state], state)
	}
	s.addRows(rows, g.cfg.SeriesMax, groupMembers, groupEpoch)

	g.ends = measure(context.Background(), g.broker, all, g.ends)
	g.addLag(s, all, time.Now())
	g.addGaps(s, all, time.Now())
}

func (g *groups) addLag(s *samples, all []group.Summary, now time.Time) {
	byTopic, byPartition := []*metric{lagRecords, lagSeconds}, []*metric{partitionLagRecords, partitionLagSeconds}
	var topicRows, partitionRows []row
	var stale float64
	for _, summary := range all {
		name := label(summary.Name)
		var current row
		for _, c := range summary.Commits { // those of a topic are adjacent
			if current.labels == nil || current.labels[1] != c.Topic {
				current = row{[]string{name, c.Topic}, []float64{math.NaN(), math.NaN()}}
				topicRows = append(topicRows, current)
			}
			records, seconds, fresh := g.ends.lag(c, now)
			stale += oneIf(!fresh)
			current.combine([]float64{records, seconds}, byTopic)
			if g.cfg.PartitionMetrics {
				partitionRows = append(partitionRows, row{[]string{name, c.Topic, strconv.Itoa(int(c.Partition))}, []float64{records, seconds}})
			}
		}
	}
	s.add(lagStale, stale)
	s.addRows(topicRows, g.cfg.SeriesMax, byTopic...)
	s.addRows(partitionRows, g.cfg.SeriesMax, byPartition...)
}
