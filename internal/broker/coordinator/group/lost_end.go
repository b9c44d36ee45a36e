package group

import (
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// A log that has lost its end gives the same offsets to new records, but in a later leader epoch. So a
// commit that is past the end of its own epoch is of records that are gone (KIP-320).

// epochLimit is above the leader epochs of all records before a committed offset. It is stored with the offset.
type epochLimit int32

const noEpochLimit epochLimit = 0

// epochLimitOf returns the limit of a new commit. Neither source is enough alone: some clients commit
// an epoch that they never update, and a consumer may know a new leader before this broker does.
func (s *Shard) epochLimitOf(tp ids.TopicPartition, committed int32) epochLimit {
	p, exists := s.image().Partition(tp)
	if !exists || committed < 0 {
		return noEpochLimit
	}
	return max(noEpochLimit, epochLimit(max(committed, int32(p.LeaderEpoch))+1))
}

// end returns an offset from which a log has only records at or above the limit, or ids.NoOffset.
// epochs are the last of the log, the newest first.
func (l epochLimit) end(epochs []wire.EpochEnd) ids.Offset {
	if l == noEpochLimit || len(epochs) == 0 {
		return ids.NoOffset
	}
	if i := slices.IndexFunc(epochs, func(e wire.EpochEnd) bool { return epochLimit(e.Epoch) < l }); i >= 0 {
		return epochs[i].End
	}
	return epochs[len(epochs)-1].End
}

// gapsAtEpochEnds finds the offsets that were committed past the end of their epoch. Unlike takeovers,
// epochs are known to every later leader.
func gapsAtEpochEnds(t trail, epochs []wire.EpochEnd) (found []wire.Gap) {
	for _, held := range t {
		if end := held.epochs.end(epochs); end != ids.NoOffset && held.offset > int64(end) {
			found = append(found, wire.Gap{Reason: wire.GapBeyondEnd, From: int64(end), To: held.offset})
		}
	}
	return found
}
