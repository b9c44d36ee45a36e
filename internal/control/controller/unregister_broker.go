package controller

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// UnregisterBroker decides on version 0 (Java: QuorumController.unregisterBroker). The
// partitions of a broker that is forgotten keep it as a replica. One that is at work
// stays, unlike in Kafka: it would go on serving what nobody can find any more.
func (c *Core) UnregisterBroker(req *kmsg.UnregisterBrokerRequest) (*kmsg.UnregisterBrokerResponse, []metadata.Record) {
	id := ids.NodeID(req.BrokerID)
	b, ok := c.pending.Broker(id)
	if !ok {
		return UnregisterBrokerRefused(req, refuse(kerr.BrokerIDNotRegistered, "broker %d is not registered", id)), nil
	}
	// The epoch of a registration that is not committed yet is only a guess.
	known, ok := c.committed.Broker(id)
	if !b.Fenced || !ok || known.Epoch != b.Epoch {
		return UnregisterBrokerRefused(req, refuse(kerr.InvalidRequest, "broker %d is still active; stop it before you unregister it", id)), nil
	}
	if refusal := c.checkAside(b, req); refusal != nil {
		return UnregisterBrokerRefused(req, refusal), nil
	}
	// One that registered and never came to work may still lead what it held alone.
	recs := c.withdrawAll(append(c.forgotten(id), c.endMaintenance(id)...), id)
	return kmsg.NewPtrUnregisterBrokerResponse(), append(recs, &metadata.UnregisterBrokerRecord{BrokerID: id, BrokerEpoch: b.Epoch})
}

// checkAside refuses to forget a broker whose set-aside replicas may be the last copies of records.
func (c *Core) checkAside(b *metadata.Broker, req *kmsg.UnregisterBrokerRequest) *Refusal {
	const advice = "start it, and restore or discard each (moldau partition aside ls), or give them up with moldau cluster unregister %[1]d --force"
	force, _ := wire.ForceField.Get(&req.UnknownTags) // nil if it is not valid
	switch count, known := c.asideOf(b); {
	case force != nil && *force:
	case !known:
		return refuse(kerr.InvalidRequest, "the active controller has not heard from broker %d, which may have set-aside replicas; "+advice, b.ID)
	case count > 0:
		return refuse(kerr.InvalidRequest, "broker %d has set-aside replicas, which may be the last copies of their records; "+advice, b.ID)
	}
	return nil
}

// asideOf returns how many replicas a broker has set aside. Below metadata.SafetyVersion a new controller does not know.
func (c *Core) asideOf(b *metadata.Broker) (count int, known bool) {
	if c.pending.KnowsDisks() {
		return c.pending.Disks(b.ID).Aside, true
	}
	if s := c.sessions[b.ID]; s != nil && s.aside != nil {
		return *s.aside, true
	}
	earlierRelease := !metadata.Supported(b.Features, metadata.VersionFeature, metadata.SafetyVersion) // which reports none
	return 0, earlierRelease
}

// UnregisterBrokerRefused answers a request that is not granted.
func UnregisterBrokerRefused(_ *kmsg.UnregisterBrokerRequest, refusal *Refusal) *kmsg.UnregisterBrokerResponse {
	resp := kmsg.NewPtrUnregisterBrokerResponse()
	resp.ErrorCode, resp.ErrorMessage = refusal.wire()
	return resp
}
