package main

import (
	"hash/crc32"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/test/bench/internal/sustained"
)

func TestScheduleCountsItsDueTimes(t *testing.T) {
	s := schedule{phase: 3, gap: 10}
	for n := range int64(4) {
		due := s.due(n, time.Hour)
		if s.dueBefore(due) != n || s.dueBefore(due+1) != n+1 {
			t.Errorf("batch %d is due at %v, with %d before it", n, due, s.dueBefore(due))
		}
	}
}

func TestMarkedBatch(t *testing.T) {
	start, batch := time.Unix(100, 0), newBatch(1, sustainRecordSize)
	markBatch(batch, start, time.Second)
	var header kmsg.RecordBatch
	if err := header.ReadFrom(batch); err != nil || header.FirstTimestamp != 101_000 || header.MaxTimestamp != 101_000 {
		t.Fatalf("timestamps %d and %d, %v", header.FirstTimestamp, header.MaxTimestamp, err)
	}
	if uint32(header.CRC) != crc32.Checksum(batch[batchAttributes:], crc32.MakeTable(crc32.Castagnoli)) {
		t.Error("wrong checksum")
	}
	fetched := slices.Collect(wholeBatches(slices.Concat(batch, batch[:100])))
	if due, ours := dueOf(fetched[0], start); len(fetched) != 1 || due != time.Second || !ours {
		t.Errorf("%d batches, due at %v, ours: %v", len(fetched), due, ours)
	}
	if _, ours := dueOf(batch, start.Add(1)); ours {
		t.Error("another step takes the batch")
	}
}

func TestOverdueBatchesKeepTheirDueTimes(t *testing.T) {
	p := newPacedProducer(&sustain{config: &config{}, perBatch: 1}, nil, []int32{7, 8}, 1)
	p.schedule = schedule{gap: 10}
	for _, want := range [][]sustained.Batch{
		{{Partition: 7, Due: 0}, {Partition: 8, Due: 10}},
		{{Partition: 7, Due: 20}},
	} {
		if got := p.gather(25); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}
