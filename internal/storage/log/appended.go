package log

import "github.com/moldau/moldau/internal/kafka/ids"

// Appended is what an append answers.
type Appended struct {
	BaseOffset, LastOffset, LogStart ids.Offset
	Epoch                            ids.LeaderEpoch // of the leader that answers, also for a duplicate
	Duplicate                        bool
	TimestampMs                      int64 // the batch's largest
}
