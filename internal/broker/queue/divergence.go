package queue

import (
	"slices"
	"time"

	"github.com/moldau/moldau/internal/broker/coordinator/share"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// A log that loses its end, in an unclean election or a power failure, gives the same offsets to new
// records. A share partition finds that as a consumer does (KIP-320): its state has the leader epochs
// of the log that it was made for, and a new leader compares them with its own.

// epochFinder returns the largest epoch of a log that is not above an epoch, and where that ends.
type epochFinder func(ids.LeaderEpoch) (wire.EpochEnd, error)

// epochsOf returns the finder of a partition, which fails unless this broker leads it in current.
func epochsOf(p *partition.Partition, current ids.LeaderEpoch) epochFinder {
	return func(asked ids.LeaderEpoch) (wire.EpochEnd, error) {
		epoch, end, err := p.EndOffsetForEpoch(asked, current)
		return wire.EpochEnd{Epoch: epoch, End: end}, err
	}
}

// EpochHistory returns the newest leader epochs of a partition that this broker leads, newest first.
func EpochHistory(p *partition.Partition) ([]wire.EpochEnd, error) {
	_, current := p.Leader()
	return epochsOf(p, current).history(current, p.Log().StartOffset())
}

// history returns the newest epochs of a log that is led in current and begins at logStart.
func (find epochFinder) history(current ids.LeaderEpoch, logStart ids.Offset) ([]wire.EpochEnd, error) {
	all := []wire.EpochEnd{{Epoch: current, End: ids.NoOffset}}
	for epoch := current; epoch > 0 && len(all) < wire.ShareEpochsMax; {
		before, err := find(epoch - 1)
		if err != nil || before.End == ids.NoOffset {
			return all, err
		}
		all, epoch = append(all, before), before.Epoch
		if before.End <= logStart {
			break
		}
	}
	return all, nil
}

// commonEnd returns the offset up to which a log, which ends at logEnd, has the records of a history.
func (find epochFinder) commonEnd(history []wire.EpochEnd, logEnd ids.Offset) (ids.Offset, error) {
	common := logEnd
	for _, theirs := range history {
		ours, err := find(theirs.Epoch)
		if err != nil {
			return 0, err
		}
		for _, end := range []ids.Offset{ours.End, theirs.End} {
			if end != ids.NoOffset {
				common = min(common, end)
			}
		}
		if ours.Epoch == theirs.Epoch {
			break
		}
	}
	return common, nil
}

// rewound returns a state that knows nothing of the offsets from end on, with the incident that says so.
func rewound(state share.State, end ids.Offset, now time.Time) (share.State, wire.Incident) {
	lost := wire.Incident{Records: int64(state.End() - end), First: end, Last: state.End() - 1, TimeMs: now.UnixMilli()}
	state.Report.Incidents[wire.IncidentTruncated].Add(lost)
	state.Start = min(state.Start, end)
	state.Batches = slices.DeleteFunc(slices.Clone(state.Batches), func(b share.Batch) bool { return b.First >= end })
	if n := len(state.Batches) - 1; n >= 0 {
		state.Batches[n].Last = min(state.Batches[n].Last, end-1)
	}
	return state, lost
}

// followLog takes a stored state back to where the log has diverged from it, if it has. It returns
// the state with the log's history, and how many offsets it went back.
func (p *sharePartition) followLog(state share.State) (_ share.State, lost int64, err error) {
	find, log := epochsOf(p.log, p.epoch), p.log.Log()
	logStart := log.StartOffset()
	common, err := find.commonEnd(state.Report.Epochs, log.EndOffset())
	if err != nil {
		return state, 0, err
	}
	if state.Report.Epochs, err = find.history(p.epoch, logStart); err != nil {
		return state, 0, err
	}
	if _, err := find(p.epoch); err != nil { // if the epoch has ended, the log may have been cut meanwhile
		return state, 0, err
	}
	if common = max(common, logStart); state.End() <= common {
		return state, 0, nil
	}
	return p.rewind(state, common)
}

func (p *sharePartition) rewind(state share.State, end ids.Offset) (_ share.State, lost int64, err error) {
	back, incident := rewound(state, end, time.Now())
	if _, err := p.ask(share.Rewind, back); err != nil {
		return state, 0, err
	}
	stored, err := p.ask(share.Read, share.State{})
	switch {
	case err != nil:
		return state, 0, err
	case stored.End() > end:
		p.logger().Warn("the log has lost offsets that the share group had reached, and the share coordinator's release cannot take the group back; "+
			"stop the workers and use moldau queue reset, or new records are skipped", "first_offset", end, "last_offset", incident.Last)
		stored.Report = back.Report
		return stored, incident.Records, nil
	}
	p.logIncidents(&wire.Incidents{wire.IncidentTruncated: incident})
	return back, incident.Records, nil
}
