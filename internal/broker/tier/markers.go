package tier

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/producer"
	"github.com/moldau/moldau/internal/storage/segment"
)

// restoreMarkers ends the transactions whose marker an unclean election has lost, if all their batches
// are in the bucket. Uploads stop at the last stable offset, so those had ended, and the bucket has their
// outcome. They would hold up uploads and consumers for ever.
func (t *task) restoreMarkers(r metadata.RemoteLog) error {
	if r.Detached || t.p.Log().LastStableOffset() >= r.End {
		return nil
	}
	l, err := t.log()
	if err != nil {
		return err
	}
	for _, p := range l.ActiveProducers() {
		if !p.InTxn() || p.LastOffset < max(r.Start, p.CurrentTxnFirstOffset) || p.LastOffset >= r.End {
			continue
		}
		if err := t.restoreMarker(l, r, p); err != nil {
			return fmt.Errorf("ending the transaction at offset %d, whose marker is lost: %w", p.CurrentTxnFirstOffset, err)
		}
	}
	return nil
}

func (t *task) restoreMarker(l *log.Log, r metadata.RemoteLog, p producer.Info) error {
	m, err := t.manifest(r)
	if err != nil {
		return err
	}
	s, err := t.s.cfg.Bucket.SegmentAt(t.ctx, m, p.LastOffset)
	if err != nil {
		return err
	}
	index, err := t.s.cfg.Bucket.Index(t.ctx, t.key, s)
	if bucket.IsLost(err) || err == nil && s.Records == 0 {
		return nil // the outcome is lost too, and the transaction is reported as hanging
	}
	if err != nil {
		return err
	}
	aborted := slices.ContainsFunc(index.AbortedIn(p.LastOffset, p.LastOffset+1), func(a segment.AbortedTxn) bool { return a.ProducerID == p.ID })
	marker := record.EndTxnMarker{ProducerID: p.ID, ProducerEpoch: p.Epoch, Commit: !aborted, CoordinatorEpoch: max(p.CoordinatorEpoch, 0)}
	if _, _, err := t.p.AppendUnsynced(marker.Build(time.Now().UnixMilli()), 1, log.GuardUnchanged(p)); errors.Is(err, partition.ErrLinkedMarker) {
		return nil // the link copies it again
	} else if err != nil {
		return err
	}
	l.RequestSync()
	t.logger.Warn("the marker of an uploaded transaction was lost; wrote it again with the outcome that the bucket has",
		"producer", p.ID, "first", p.CurrentTxnFirstOffset, "commit", marker.Commit)
	return nil
}
