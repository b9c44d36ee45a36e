package admin

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/record"
)

// A batch can decompress to millions of records, and the console probes in a broker's process.
func TestProbeDoesNotHoldTheRecordsOfABatch(t *testing.T) {
	batch := record.NewBuilder()
	for i := range int64(5000) {
		batch.Append(1000+i, nil, nil, record.RecordHeader{Key: "name"})
	}
	fetched := &kmsg.FetchResponseTopicPartition{RecordBatches: batch.MustBuild()}
	var p probe
	allocations := testing.AllocsPerRun(1, func() {
		p = probe{next: 7, end: 5000}
		p.advance(t.Context(), fetched)
	})
	if !p.done || p.found == nil || p.found.UnixMilli() != 1007 || allocations > 1000 {
		t.Errorf("%+v after %v allocations", p, allocations)
	}
}
