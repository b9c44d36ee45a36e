package producer

import (
	"iter"
	"maps"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// Info describes one producer.
type Info struct {
	ID    ids.ProducerID
	Epoch ids.ProducerEpoch

	// These describe the last batch of the current epoch. If there is none, the first two are -1.
	LastSequence int32
	LastOffset   ids.Offset
	OffsetDelta  int32

	LastTimestamp         int64      // of the last batch or marker, in ms
	CoordinatorEpoch      int32      // of the last marker, or -1
	CurrentTxnFirstOffset ids.Offset // NoOffset if no transaction is open
	LastMarker            ids.Offset // as passed to SetLastMarker, or NoOffset
}

// InTxn reports whether the producer has an open transaction in the log.
func (p Info) InTxn() bool { return p.CurrentTxnFirstOffset >= 0 }

func (e *entry) info(id ids.ProducerID) Info {
	p := Info{
		ID:                    id,
		Epoch:                 e.epoch,
		LastSequence:          record.NoSequence,
		LastOffset:            ids.NoOffset,
		LastTimestamp:         e.timestamp,
		CoordinatorEpoch:      e.coordinatorEpoch,
		CurrentTxnFirstOffset: e.txnFirst,
		LastMarker:            e.lastMarker,
	}
	if e.kept > 0 {
		last := e.batches[e.newest]
		p.LastSequence = last.lastSeq
		p.LastOffset = last.lastOffset
		p.OffsetDelta = last.offsetDelta
	}
	return p
}

// Lookup returns the producer with the given id, if it is known.
func (s *State) Lookup(id ids.ProducerID) (p Info, known bool) {
	e := s.producers[id]
	if e == nil {
		return Info{}, false
	}
	return e.info(id), true
}

// Len returns the number of known producers.
func (s *State) Len() int { return len(s.producers) }

// All yields the known producers in no particular order.
func (s *State) All() iter.Seq[Info] {
	return func(yield func(Info) bool) {
		for id, e := range s.producers {
			if !yield(e.info(id)) {
				return
			}
		}
	}
}

// InspectSnapshot decodes the content of a snapshot file, and returns its producers sorted by id.
func InspectSnapshot(content []byte) ([]Info, error) {
	producers, err := decodeSnapshot(content)
	if err != nil {
		return nil, err
	}
	var all []Info
	for _, id := range slices.Sorted(maps.Keys(producers)) {
		all = append(all, producers[id].info(id))
	}
	return all, nil
}
