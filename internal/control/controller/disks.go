package controller

import (
	"maps"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// disksTold returns the record that keeps what a heartbeat says of a broker's disks for later controllers, if that is news.
func (c *Core) disksTold(b *metadata.Broker, req *kmsg.BrokerHeartbeatRequest) []metadata.Record {
	if !c.pending.KnowsDisks() {
		return nil
	}
	known := c.pending.Disks(b.ID)
	now := metadata.Disks{Aside: asideCount(req), Stamps: raiseStamps(known.Stamps, b.Dirs, req)}
	if now.Aside == known.Aside && maps.Equal(now.Stamps, known.Stamps) {
		return nil
	}
	return []metadata.Record{&metadata.DisksRecord{BrokerID: b.ID, Disks: now}}
}

// raiseStamps never lowers a stamp, because heartbeats may overtake each other.
func raiseStamps(known map[ids.DirectoryID]int64, dirs []ids.DirectoryID, req *kmsg.BrokerHeartbeatRequest) map[ids.DirectoryID]int64 {
	told, _ := custody.StampsField.Get(&req.UnknownTags) // nil if it is not valid
	if told == nil {
		return known
	}
	var raised map[ids.DirectoryID]int64
	for _, dir := range dirs {
		stamp := max(known[dir], (*told)[dir])
		if stamp == 0 {
			continue
		}
		if raised == nil {
			raised = make(map[ids.DirectoryID]int64)
		}
		raised[dir] = stamp
	}
	return raised
}

func asideCount(req *kmsg.BrokerHeartbeatRequest) int {
	if count, _ := wire.AsideCountField.Get(&req.UnknownTags); count != nil {
		return min(max(*count, 0), math.MaxInt32)
	}
	return 0
}
