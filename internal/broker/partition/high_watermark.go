package partition

import (
	"fmt"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// onSync is called by the log after each fsync.
func (p *Partition) onSync(ids.Offset) {
	p.advanceHighWatermark()
	p.confirmMove()
}

// advanceHighWatermark advances the high watermark as far as possible, and notifies the waiters. It
// reports whether commits depend on an fsync of this log.
func (p *Partition) advanceHighWatermark() (needsSync bool) {
	hw, moved, needsSync, err := p.updateCore()
	p.afterAdvance(hw, moved, err)
	return needsSync
}

// advanceAfterReview is advanceHighWatermark after reviewRemoteLocked, which may have raised the high
// watermark without telling the writes that wait for it. The caller holds transitions.
func (p *Partition) advanceAfterReview() {
	hw, moved, _, err := p.updateCore()
	p.afterAdvance(hw, moved, err)
	if err == nil {
		p.commitWaiters.CompleteUpTo(hw)
	}
}

// updateCore copies the log's end and durable offsets to the core, and advances the high watermark.
// It reads the offsets under mu because the log may have been truncated since the caller's append.
func (p *Partition) updateCore() (hw ids.Offset, moved, needsSync bool, err error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	p.progress.Lock()
	defer p.progress.Unlock()
	p.mu.core.Appended(p.Log().EndOffset())
	p.mu.core.Durable(p.Log().DurableEnd())
	hw, moved, err = p.advanceLocked()
	return hw, moved, p.mu.core.CommitNeedsSync(), err
}

// advanceLocked advances the high watermark. The caller holds mu and progress, and must pass the
// results to afterAdvance once it has released them.
func (p *Partition) advanceLocked() (hw ids.Offset, moved bool, err error) {
	before := p.mu.core.highWatermark
	hw, err = p.mu.core.AdvanceHighWatermark()
	if hw > before {
		p.Log().SetHighWatermark(hw)
	}
	return hw, hw > before, err
}

func (p *Partition) afterAdvance(hw ids.Offset, moved bool, err error) {
	if err != nil {
		p.Close(fmt.Errorf("%s: %w", p.TopicPartition(), err))
		return
	}
	if moved {
		p.notifyHighWatermark(hw)
	}
}

// notifyHighWatermark wakes the requests that wait for a new high watermark. Consumers go first: a
// fetch session reads only the partitions marked as changed, and a producer that has been
// acknowledged must find its records with its next fetch.
func (p *Partition) notifyHighWatermark(hw ids.Offset) {
	p.consumerWatchers.wakeIfAny()
	if p.peers.FollowersServe {
		p.followerWatchers.wakeIfAny()
	} else {
		// Do not wake the followers. They learn the high watermark with the next records, or when
		// their fetch times out.
		p.followerWatchers.markChanged()
	}
	p.commitWaiters.CompleteUpTo(hw)
}

// syncIfNeeded requests an fsync for records that did not need one when they were appended: under
// another leader, before a restart, or with a different ack.durability.
func (p *Partition) syncIfNeeded() {
	p.mu.RLock()
	p.progress.Lock()
	need := p.mu.core.NeedsSync()
	p.progress.Unlock()
	p.mu.RUnlock()
	if need {
		p.Log().RequestSync()
	}
}
