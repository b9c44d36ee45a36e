package queue

import (
	"time"

	"github.com/moldau/moldau/internal/kafka/wire"
)

// incidentInterval is the least time between two log lines of a share partition for one cause.
const incidentInterval = 10 * time.Second

var incidentMessages = [wire.IncidentCauses]string{
	wire.IncidentDeleted:   "records were deleted before the share group finished them; raise the topic's retention, or add workers",
	wire.IncidentGivenUp:   "the share group gave up records, and has no dead-letter topic; set errors.deadletterqueue.topic.name",
	wire.IncidentCircular:  "the share group gave up dead letters that have been in its dead-letter topic before, and did not write them there again",
	wire.IncidentTruncated: "the log has lost offsets that the share group had reached; the group goes on at the first of them",
	wire.IncidentUndelayed: "records are delivered at once, because their delay header is invalid or more than a year ahead",
	wire.IncidentForgotten: "finished records may be delivered again, because their state was too large; raise max.message.bytes of __share_group_state",
}

// logIncidents logs incidents that are stored. Those that follow within incidentInterval are summed
// up, and logged after it.
func (p *sharePartition) logIncidents(stored *wire.Incidents) {
	if *stored == (wire.Incidents{}) {
		return
	}
	p.mu.Lock()
	p.mu.unlogged.Add(stored)
	due := p.mu.logTimer == nil || p.evicted() != nil
	p.mu.Unlock()
	if due {
		p.flushIncidents()
	}
}

func (p *sharePartition) flushIncidents() {
	p.mu.Lock()
	all := p.mu.unlogged
	p.mu.unlogged = wire.Incidents{}
	if p.mu.logTimer != nil {
		p.mu.logTimer.Stop()
		p.mu.logTimer = nil
	}
	if all != (wire.Incidents{}) && p.evicted() == nil {
		p.mu.logTimer = time.AfterFunc(incidentInterval, p.flushIncidents)
	}
	p.mu.Unlock()
	for cause, i := range all {
		if i.Records > 0 {
			p.logger().Warn(incidentMessages[cause], "records", i.Records, "first_offset", i.First, "last_offset", i.Last)
		}
	}
}
