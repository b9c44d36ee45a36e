package partition

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/log"
)

// ErrLinkedMarker is the error for a coordinator's marker to a linked partition. No transaction of
// this cluster has records there, so the marker is not needed. It could end one of the source's.
var ErrLinkedMarker = errors.New("a linked partition takes no markers")

// errNotCopiedYet makes a consumer that comes from the source wait, instead of resetting its offset.
var errNotCopiedYet = fmt.Errorf("the link has not copied that far yet: %w", kerr.OffsetNotAvailable)

// LogConfig returns the config of a partition's log, given that of its topic.
func (p *Policy) LogConfig(topic log.Config, partition int32) log.Config {
	cfg := topic
	linked := p.Link.Partition(partition)
	if !p.Link.ReadOnly() {
		cfg.LinkEnd = linked.Own
		return cfg
	}
	cfg.Linked = true
	cfg.LinkCompacted = linked.Compacted
	if !p.Link.OwnRetention || p.Link.State == metadata.LinkReversing {
		cfg.RetentionMs = -1
		cfg.RetentionBytes = -1
	}
	return cfg
}

// readOnlyError is the error for a client's write to a linked topic. Producers retry it while the
// topic is about to become writable.
func readOnlyError(link *metadata.LinkedTopic) error {
	switch link.State {
	case metadata.LinkDraining, metadata.LinkPromoting, metadata.LinkFreezing, metadata.LinkAborting:
		return fmt.Errorf("link %q is about to make the topic writable: %w", link.Link, kerr.NotEnoughReplicas)
	}
	return fmt.Errorf("the topic is a read-only copy of another cluster's; write there, or run moldau link promote %s: %w",
		link.Link, kerr.PolicyViolation)
}

// checkLinkedAppend rejects what this cluster writes to a linked topic. The caller holds mu, which
// keeps the policy from changing before the append.
func (p *Partition) checkLinkedAppend(b record.Batch) error {
	link := p.Policy().Link
	switch {
	case !link.ReadOnly():
		return nil
	case !b.Attributes().Control():
		return readOnlyError(link)
	case link.State != metadata.LinkReversing:
		return ErrLinkedMarker
	}
	return nil
}

func (p *Partition) notCopiedYet(o ids.Offset) bool {
	return p.Policy().Link.ReadOnly() && o > p.Log().EndOffset()
}

// hasAllPurgedLocked reports whether a follower is known to have what was purged, although the log
// has gaps beyond its end. They are the source's then: an in-sync replica has all that was ever
// committed, and nothing else is purged here. The caller holds mu.
func (p *Partition) hasAllPurgedLocked(req *FollowerRead) bool {
	return p.Policy().Link != nil && slices.Contains(p.mu.core.state.ISR, req.Node)
}

// ErrNotCopying means that the topic's state, or the leader, has changed since a link's fetch.
var ErrNotCopying = errors.New("the partition is not being copied")

// AppendCopied appends batches that a link has fetched, if this replica leads in epoch and its log
// still ends at end. It does not retain them.
func (p *Partition) AppendCopied(batches []byte, epoch ids.LeaderEpoch, end ids.Offset) error {
	err := p.writeLinked(epoch, metadata.LinkState.Copies, func(l *log.Log) error {
		if l.EndOffset() != end {
			return ErrNotCopying
		}
		_, err := l.AppendCopied(batches, epoch)
		return err
	})
	if err == nil {
		p.traffic.ReplicationBytesIn.Add(int64(len(batches)))
	}
	return err
}

// AbortCopied aborts the source's open transactions for a failover. Calls must not overlap.
func (p *Partition) AbortCopied(epoch ids.LeaderEpoch) error {
	aborts := func(s metadata.LinkState) bool { return s == metadata.LinkAborting }
	return p.writeLinked(epoch, aborts, func(l *log.Log) error {
		for _, open := range l.ActiveProducers() {
			if !open.InTxn() {
				continue
			}
			marker := record.EndTxnMarker{ProducerID: open.ID, ProducerEpoch: open.Epoch, CoordinatorEpoch: max(open.CoordinatorEpoch, 0)}
			if _, err := l.AppendGuarded(marker.Build(time.Now().UnixMilli()), epoch, log.GuardUnchanged(open)); err != nil {
				return err
			}
		}
		return nil
	})
}

// writeLinked runs write on the log of a leader whose link is in a state that allows it.
func (p *Partition) writeLinked(epoch ids.LeaderEpoch, allows func(metadata.LinkState) bool, write func(*log.Log) error) error {
	p.PassGate()
	p.mu.RLock()
	err := p.checkLeaderLocked(epoch)
	if link := p.Policy().Link; err == nil && (link == nil || !allows(link.State)) {
		err = ErrNotCopying
	}
	if err == nil {
		err = write(p.Log()) // after an error, some batches may be appended
	}
	p.mu.RUnlock()
	if p.advanceHighWatermark() {
		p.Log().RequestSync()
	}
	p.followerWatchers.wakeIfAny()
	return err
}

// Leads returns nil if this replica serves as the leader in epoch.
func (p *Partition) Leads(epoch ids.LeaderEpoch) error {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.checkLeaderLocked(epoch)
}

// DeleteCopied is DeleteRecords for a link that follows its source's log start offset.
func (p *Partition) DeleteCopied(before ids.Offset) error {
	_, err := p.deleteRecords(before, true)
	p.wakeFetches()
	return err
}

// ApplyCut removes the records that a reversed link has declared void. It must be called before the
// replica leads or follows in the cut's epoch, so a log that has that epoch has been cut. After an
// error the partition is closed.
func (p *Partition) ApplyCut() error {
	cut := p.Policy().Link.Partition(p.TopicPartition().Partition)
	if cut.CutEpoch == 0 {
		return nil
	}
	err := p.cut(cut.Cut, cut.CutEpoch)
	if err != nil {
		p.Close(fmt.Errorf("%s cannot be cut at offset %d (%v): %w", p.TopicPartition(), cut.Cut, err, kerr.KafkaStorageError))
	}
	return err
}

func (p *Partition) cut(at ids.Offset, epoch ids.LeaderEpoch) (err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.Log()
	if l.LatestEpoch() >= epoch || at >= l.EndOffset() || at < l.StartOffset() {
		return nil
	}
	undone := at // the records from here on are removed, or lose the outcome of their transaction
	if l.CleanedOffset() > 0 {
		if _, undone, err = l.OpenTxnsAt(at); err != nil {
			return err
		}
	}
	if undone < l.CleanedOffset() { // only a replica that cannot be elected, as the reversal has checked
		err = l.TruncateFullyAndStartAt(l.StartOffset())
	} else {
		err = l.TruncateTo(at)
	}
	p.truncatedLocked()
	return err
}
