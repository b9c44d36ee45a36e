package admin

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/moldau/moldau/internal/base/prose"
)

// Producers' clocks differ, so records before a time can follow any number of later ones. A log indexes
// only the highest timestamps, and nothing but reading it to its end finds them all.

const (
	// searchedOffsetsMax is how many offsets of all partitions together are read only to look for such records.
	searchedOffsetsMax = 100_000
	// disorderOffsets is how many offsets in a row must be at or after a time for a longer search to end there.
	disorderOffsets = 1000
	endProbesMax    = 8 // at once
)

// TimeEnds says where a read of the records before a time ends. The reader must leave out the later ones among them.
type TimeEnds struct {
	Offsets map[TopicPartition]int64
	Warning string // names the offsets that are not searched; "" if there are none
}

// EndsOfTime finds the ends for a time. rests are the ranges from the first record at or after that
// time to the end of the log.
func EndsOfTime(ctx context.Context, client *kgo.Client, rests map[TopicPartition]Range, ms int64, timeout time.Duration) (TimeEnds, error) {
	ends := TimeEnds{Offsets: make(map[TopicPartition]int64, len(rests))}
	var offsets int64
	for p, rest := range rests {
		ends.Offsets[p] = rest.End
		offsets += rest.End - rest.Start
	}
	if offsets <= searchedOffsetsMax {
		return ends, nil
	}
	var mu sync.Mutex
	unsearched := make(map[TopicPartition]int64)
	probes, ctx := errgroup.WithContext(ctx)
	probes.SetLimit(endProbesMax)
	for p, rest := range rests {
		probes.Go(func() error {
			end, searched, err := endOfTime(ctx, newScanner(client, timeout), p, rest, ms)
			mu.Lock()
			defer mu.Unlock()
			ends.Offsets[p] = end
			if searched < rest.End {
				unsearched[p] = searched
			}
			return err
		})
	}
	if err := probes.Wait(); err != nil {
		return TimeEnds{}, err
	}
	ends.Warning = unsearchedWarning(unsearched, ms)
	return ends, nil
}

// endOfTime also returns the offset below which no record is missed.
func endOfTime(ctx context.Context, s scanner, p TopicPartition, rest Range, ms int64) (end, searched int64, err error) {
	end = rest.Start
	probed := Range{Start: rest.Start, End: min(rest.End, rest.Start+2*disorderOffsets)}
	err = s.scan(ctx, p, probed, func(r *kgo.Record) error {
		if r.Timestamp.UnixMilli() < ms {
			end = r.Offset + 1
		}
		return nil
	})
	if end > rest.Start+disorderOffsets { // the first record was the exception
		return rest.End, rest.End, err
	}
	return end, probed.End, err
}

func unsearchedWarning(from map[TopicPartition]int64, ms int64) string {
	if len(from) == 0 {
		return ""
	}
	var places []string
	for _, p := range sortedPartitions(from) {
		places = append(places, fmt.Sprintf("%s from offset %d", p, from[p]))
	}
	return fmt.Sprintf("records that were written late with a timestamp before the end of the range are not searched for in %s; "+
		"to read those offsets too, use the filter timestamp_ms < %d in place of an end", prose.FirstNames(places), ms)
}
