package broker

import (
	"maps"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

// A directory's stamp rises while its logs take records. Heartbeats report it only once it is durable in
// the ledger, so no crash leaves a directory with a lower stamp than the controller knows. A copy does.

// logEnds returns the sum of the end offsets of the logs in each data directory.
func logEnds(store *log.Store) map[ids.DirectoryID]ids.Offset {
	ends := make(map[ids.DirectoryID]ids.Offset)
	for l := range store.All() {
		ends[store.Directory(l)] += l.EndOffset()
	}
	return ends
}

// raiseStamps raises the stamps of the directories whose logs have changed since the last call.
func (w *ledgerWriter) raiseStamps() {
	b := w.broker
	ends := logEnds(b.store)
	for dir, end := range ends {
		withItsMetadata := b.cfg.Lone() && dir == b.store.MetadataDirectory() // a copy would have the old stamp in both
		if end != w.ends[dir] && !withItsMetadata {
			w.stamps[dir]++
		}
	}
	w.ends = ends
}

// publishStamps lets heartbeats report the stamps that are durable.
func (w *ledgerWriter) publishStamps() {
	b := w.broker
	durable := make(map[ids.DirectoryID]int64)
	maps.Copy(durable, b.durableStamps())
	for _, d := range b.store.Dirs() {
		// Writing to a directory that is offline succeeds, and does nothing.
		if stamp := w.written[d.ID].stamp; stamp > 0 && d.Err == nil {
			durable[d.ID] = stamp
		}
	}
	b.stamps.Store(&durable)
}

// durableStamps returns a map that must not be changed.
func (b *brokerRole) durableStamps() map[ids.DirectoryID]int64 {
	if stamps := b.stamps.Load(); stamps != nil {
		return *stamps
	}
	return nil
}
