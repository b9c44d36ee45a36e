package log

import (
	"math"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/segment"
)

// rebuildLostAborts rebuilds the transaction indexes that have lost synced entries. Those above the
// recovery point are left to cutAborted and loadProducers.
//
// It runs before the other indexes are rebuilt and before the hints are saved, and replaces each
// file atomically. After a crash, the next start therefore finds the same evidence.
func (ld *loader) rebuildLostAborts() error {
	synced := ids.Offset(math.MaxInt64)
	if !ld.opts.clean {
		if !ld.opts.needsSyncedData() {
			return nil
		}
		synced = ld.opts.recoveryPoint
	}
	var suspects segmentList
	var upTo ids.Offset
	for i, s := range ld.segments {
		if s.Base() >= synced || !ld.mayHaveLostAborts(s) {
			continue
		}
		suspects = append(suspects, s)
		upTo = synced
		if i+1 < len(ld.segments) {
			upTo = min(synced, ld.segments[i+1].Base())
		}
	}
	if len(suspects) == 0 {
		return nil
	}
	found := make(map[*logSegment][]segment.AbortedTxn)
	err := ld.replayAborts(suspects[0].Base(), upTo, func(s *logSegment, t segment.AbortedTxn) error {
		found[s] = append(found[s], t)
		return nil
	})
	if err != nil {
		return err
	}
	for _, s := range suspects {
		if int64(len(found[s])) <= s.AbortedCount() {
			continue
		}
		ld.log.env.logger.Warn("rebuilding a transaction index that is missing or too short",
			"index", s.Path(segment.TxnIndexSuffix), "entries", s.AbortedCount(), "aborts", len(found[s]))
		if err := s.ReplaceAborted(found[s]); err != nil {
			return err
		}
	}
	return nil
}

// mayHaveLostAborts reports whether a segment's transaction index is shorter than the hints say, or
// may have been removed together with its other indexes.
func (ld *loader) mayHaveLostAborts(s *logSegment) bool {
	return s.indexMissing || s.AbortedCount() < ld.opts.aborts[s.Base()]
}
