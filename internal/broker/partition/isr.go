package partition

import "time"

// ProposeISR returns the ISR change that this leader needs the controller to apply, or false if
// there is none. It takes mu only shared, so that it neither waits for an append that hangs on a
// disk nor blocks others behind it.
func (p *Partition) ProposeISR() (ISRChange, bool) {
	change, ok := p.proposeISR()
	p.advanceHighWatermark() // stop waiting for replicas whose brokers are no longer active
	if ok {
		p.syncIfNeeded() // this replica may be about to become the only one in sync
	}
	p.logStarts.notify()
	return change, ok
}

func (p *Partition) proposeISR() (ISRChange, bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.mu.closedErr != nil {
		return ISRChange{}, false
	}
	p.progress.Lock()
	defer p.progress.Unlock()
	change, ok := p.mu.core.ProposeISR(time.Now())
	p.Log().SetPurgeLimit(p.mu.core.PurgeLimit())
	return change, ok
}

// HandleISRResponse processes the result of a proposed change: nil, ErrNotSent or an AlterPartition
// error. It reports whether the change must be sent again.
func (p *Partition) HandleISRResponse(change *ISRChange, result error) (again bool) {
	p.mu.RLock()
	p.progress.Lock()
	again = p.mu.core.HandleISRResponse(change, result, time.Now())
	p.progress.Unlock()
	p.mu.RUnlock()
	p.advanceHighWatermark() // stop waiting for a replica that the controller rejected
	return again
}

// confirmMove schedules an ISR proposal if a reassignment was waiting for this leader's fsync, or
// for its check of the bucket.
func (p *Partition) confirmMove() {
	p.mu.RLock()
	p.progress.Lock()
	due := p.mu.core.MoveConfirmable()
	p.progress.Unlock()
	p.mu.RUnlock()
	if due && p.peers.ScheduleISRCheck != nil {
		p.peers.ScheduleISRCheck(p)
	}
}
