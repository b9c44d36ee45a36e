package queue

import (
	"iter"
	"math"
	"sync"

	"github.com/moldau/moldau/internal/kafka/record"
)

// largeRecordBytes is the decompressed size from which the share partitions of a broker take turns.
const largeRecordBytes = 4 << 20

// largeRecord guards memory, not data. A record that a producer was allowed to write must be delivered,
// so it waits for its turn and is never refused.
var largeRecord sync.Mutex

// recordsOf is b.Records, for one batch with a large compressed record at a time.
func recordsOf(b record.Batch) iter.Seq2[record.Record, error] {
	return func(yield func(record.Record, error) bool) {
		locked := false
		defer func() {
			if locked {
				largeRecord.Unlock()
			}
		}()
		reserve := func(bytes int) error {
			if bytes >= largeRecordBytes && !locked {
				largeRecord.Lock()
				locked = true
			}
			return nil
		}
		b.RecordsReserving(math.MaxInt32, reserve)(yield)
	}
}
