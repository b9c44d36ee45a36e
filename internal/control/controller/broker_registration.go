package controller

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// BrokerRegistration admits one process of a broker, fenced until a heartbeat says that
// it is ready (Java: ClusterControlManager.registerBroker). A new incarnation gets a new
// broker epoch, the offset of the entry that holds its record; the same incarnation
// again only changes what it tells of itself, once that entry is committed.
//
// A new incarnation leaves every ISR that has others in it. A partition that it leads
// with nobody else in sync or eligible keeps it as its leader, for nobody could take
// over; after an unclean stop it gets a new leader epoch, for batches of the epoch
// before may have been lost with the power, so their offsets must not be given again
// under the same epoch. After a clean stop, clients notice nothing.
//
// Below moldau.version 2 there are no fenced brokers, and there is only one.
func (c *Core) BrokerRegistration(req *kmsg.BrokerRegistrationRequest, now time.Time) ([]metadata.Record, *Refusal) {
	id := ids.NodeID(req.BrokerID)
	report, refusal := reportOf(req)
	if refusal = cmp.Or(refusal, c.checkRegistration(req, now), c.checkPosition(id, &req.UnknownTags)); refusal != nil {
		return nil, refusal
	}
	rec := registrationRecord(req)
	before, known := c.pending.Broker(id)
	if known && before.Incarnation == rec.IncarnationID {
		c.session(id, now).hear(now, ids.NoOffset)
		if _, ok := c.settled(id); !ok {
			return nil, nil // it is on its way, and gets its epoch: another entry would give it another one
		}
		rec.BrokerEpoch = before.Epoch
		rec.Fenced, rec.CleanShutdown = before.Fenced, before.CleanShutdown
		rec.InControlledShutdown = before.InControlledShutdown
		rec.LogDirs, rec.OfflineDirs, rec.FullDirs = before.Dirs, before.OfflineDirs, before.FullDirs // heartbeats tell of them
		return []metadata.Record{rec}, nil
	}
	if len(c.skipLostEpochs(report)) == skippedAtOnce {
		return c.skipLost(report), refusalStillSkipping
	}
	c.sessions[id] = &session{heard: now, spoken: true, offset: ids.NoOffset}
	rec.Fenced = c.replicates()
	if known {
		rec.CleanShutdown = c.stoppedCleanly(before, req.PreviousBrokerEpoch, rec.LogDirs)
		rec.OfflineDirs = c.missing(before, req, rec.LogDirs)
		return c.restarted(rec, report), nil
	}
	if c.wasRemoved(req, report) {
		return append(c.restarted(rec, report), c.drained(id)...), nil
	}
	return append(c.restarted(rec, report), c.joined(id)...), nil
}

// wasRemoved reports whether a broker that the metadata does not know has been drained and unregistered, and still has its disks.
func (c *Core) wasRemoved(req *kmsg.BrokerRegistrationRequest, report custody.Report) bool {
	returning := report.Returning || req.PreviousBrokerEpoch > 0 && req.ClusterID != ""
	return returning && !report.RolledBack && c.pending.PartitionCount() > 0 && !c.isTarget(ids.NodeID(req.BrokerID))
}

func registrationRecord(req *kmsg.BrokerRegistrationRequest) *metadata.RegisterBrokerRecord {
	rec := &metadata.RegisterBrokerRecord{
		BrokerID:      ids.NodeID(req.BrokerID),
		IncarnationID: req.IncarnationID,
		BrokerEpoch:   metadata.EpochOfEntry,
		Rack:          cloneString(req.Rack),
		LogDirs:       directories(req.LogDirs),
	}
	slices.SortFunc(rec.LogDirs, func(x, y ids.DirectoryID) int { return slices.Compare(x[:], y[:]) })
	for i := range req.Listeners {
		l := &req.Listeners[i]
		rec.Endpoints = append(rec.Endpoints, metadata.Endpoint{Listener: l.Name, Host: l.Host, Port: l.Port, Protocol: l.SecurityProtocol})
	}
	for i := range req.Features {
		f := &req.Features[i]
		rec.Features = append(rec.Features, metadata.FeatureRange{Name: f.Name, Min: f.MinSupportedVersion, Max: f.MaxSupportedVersion})
	}
	return rec
}

func directories(dirs [][16]byte) []ids.DirectoryID {
	out := make([]ids.DirectoryID, len(dirs))
	for i := range dirs {
		out[i] = dirs[i]
	}
	return out
}

// stoppedCleanly tells whether the incarnation before closed its directories, and all of
// them are there again: an empty disk in the place of one has nothing of what was acknowledged.
func (c *Core) stoppedCleanly(before *metadata.Broker, previousEpoch int64, dirs []ids.DirectoryID) bool {
	committed, ok := c.committed.Broker(before.ID)
	return ok && committed.Incarnation == before.Incarnation && committed.Epoch == previousEpoch &&
		hasAll(dirs, before.Dirs)
}

func hasAll(dirs, wanted []ids.DirectoryID) bool {
	return !slices.ContainsFunc(wanted, func(d ids.DirectoryID) bool { return !slices.Contains(dirs, d) })
}

func (c *Core) checkRegistration(req *kmsg.BrokerRegistrationRequest, now time.Time) *Refusal {
	id, incarnation := ids.NodeID(req.BrokerID), ids.UUID(req.IncarnationID)
	if req.ClusterID != "" && req.ClusterID != c.pending.ClusterID() {
		return refuse(kerr.InconsistentClusterID, "broker %d belongs to cluster %s, this is cluster %s: check its log directories and its voters",
			id, req.ClusterID, c.pending.ClusterID())
	}
	if id < 0 || incarnation.IsZero() {
		return refuse(kerr.InvalidRegistration, "broker %d with incarnation %s is invalid: the id must not be negative and the incarnation must not be zero", id, incarnation)
	}
	if refusal := c.checkDirectories(id, directories(req.LogDirs)); refusal != nil {
		return refusal
	}
	if refusal := c.checkFeatures(req); refusal != nil {
		return refusal
	}
	before, known := c.pending.Broker(id)
	if known && before.Incarnation != incarnation && before.Active() && c.replicates() && c.atWork(before, req, now) {
		refusal := refuse(kerr.DuplicateBrokerRegistration, "another process is active as broker %d; give this node a unique node.id, or wait until the other one is fenced", id)
		refusal.Session = c.config.SessionTimeout
		return refusal
	}
	for other := range c.pending.Brokers() {
		if other.ID != id && !c.replicates() {
			return refuse(kerr.UnsupportedVersion, "broker %d cannot join broker %d: the cluster's %s is %d, several brokers need %d; finalize it first",
				id, other.ID, metadata.VersionFeature, c.level(), metadata.ReplicationVersion)
		}
	}
	return nil
}

// atWork tells whether the process that is registered as a broker counts as being at work when another one wants to take its place. A process
// locks its directories: who has all of them in its hands comes after it. That it is silent for a while is still asked for where it was heard,
// since the request may be a late one of a process before it. Who lacks some may be another node with the same id: it waits for a whole session,
// which a new controller gives everybody (Java: ClusterControlManager.activate).
func (c *Core) atWork(before *metadata.Broker, req *kmsg.BrokerRegistrationRequest, now time.Time) bool {
	s := c.session(before.ID, now)
	if hasAll(directories(req.LogDirs), before.Dirs) {
		return s.spoken && !s.over(now, c.config.SessionTimeout/3)
	}
	return !s.over(c.looked, c.config.SessionTimeout) // not now: the controller may have stood still since
}

func (c *Core) checkDirectories(id ids.NodeID, dirs []ids.DirectoryID) *Refusal {
	if len(dirs) == 0 {
		return refuse(kerr.InvalidRegistration, "broker %d has no log directory", id)
	}
	for i, dir := range dirs {
		if dir.Reserved() {
			return refuse(kerr.InvalidRegistration, "log directory id %s of broker %d is reserved", dir, id)
		}
		if slices.Contains(dirs[:i], dir) {
			return refuse(kerr.InvalidRegistration, "two log directories of broker %d have the id %s: one is a copy, remove it", id, dir)
		}
	}
	for other := range c.pending.Brokers() {
		if other.ID == id {
			continue
		}
		for _, dir := range dirs {
			if slices.Contains(other.Dirs, dir) {
				return refuse(kerr.InvalidRegistration, "log directory %s of broker %d already belongs to broker %d", dir, id, other.ID)
			}
		}
	}
	return nil
}

// checkFeatures refuses a broker of a release that does not know what the cluster has finalized.
func (c *Core) checkFeatures(req *kmsg.BrokerRegistrationRequest) *Refusal {
	for name, level := range c.pending.Features() {
		supported := slices.ContainsFunc(req.Features, func(f kmsg.BrokerRegistrationRequestFeature) bool {
			return f.Name == name && f.MinSupportedVersion <= level && level <= f.MaxSupportedVersion
		})
		if !supported {
			return refuse(kerr.UnsupportedVersion, "the release of broker %d does not support level %d of feature %s, which the cluster has finalized: run a release that supports it",
				req.BrokerID, level, name)
		}
	}
	return nil
}

// restarted returns the registration of a new incarnation of a broker and what that means for the partitions.
func (c *Core) restarted(rec *metadata.RegisterBrokerRecord, report custody.Report) []metadata.Record {
	recs, node, clean := append([]metadata.Record{rec}, c.skipLost(report)...), rec.BrokerID, rec.CleanShutdown
	now := &metadata.Broker{ID: node, Dirs: rec.LogDirs}
	for t := range c.pending.Topics() {
		for i, p := range t.Partitions {
			switch {
			case report.Incomplete.Has(t.ID, int32(i)) && c.replicates():
				recs = c.disqualify(recs, t, i, node)
			case !holdsAlone(p, node):
				recs = c.withdraw(recs, t, i, node, !clean)
			case !c.pending.Online(now, p): // its directory has not come back
				recs = c.withdraw(recs, t, i, node, false)
			case !clean:
				recs = append(recs, &metadata.PartitionChangeRecord{TopicID: t.ID, PartitionID: int32(i), Leader: node})
			}
		}
	}
	return c.retainedAfterRestart(recs, rec, report)
}

// holdsAlone tells whether node leads p, and nobody else is in sync or eligible.
func holdsAlone(p *metadata.Partition, node ids.NodeID) bool {
	return p.Leader == node && len(p.ISR) == 1 && p.ISR[0] == node && len(p.ELR) == 0
}

func cloneString(s *string) *string {
	if s == nil {
		return nil
	}
	c := *s
	return &c
}

// refusalTag holds the text of a refusal in the responses between nodes, which in Kafka
// have none.
const refusalTag = 10_000

// BrokerRegistrationRefused answers a request that is not granted.
func BrokerRegistrationRefused(_ *kmsg.BrokerRegistrationRequest, refusal *Refusal) *kmsg.BrokerRegistrationResponse {
	resp := kmsg.NewPtrBrokerRegistrationResponse()
	resp.ErrorCode = refusal.Code.Code
	resp.BrokerEpoch = -1
	resp.UnknownTags.Set(refusalTag, []byte(refusal.Message))
	if refusal.Session > 0 {
		setSessionTimeout(&resp.UnknownTags, refusal.Session)
	}
	return resp
}

// RegistrationError returns why a registration was refused, nil where it was not.
func RegistrationError(resp *kmsg.BrokerRegistrationResponse) error {
	if resp.ErrorCode == 0 {
		return nil
	}
	refusal := &Refusal{Code: kerr.TypedErrorForCode(resp.ErrorCode), Session: SessionTimeout(&resp.UnknownTags)}
	resp.UnknownTags.Each(func(tag uint32, text []byte) {
		if tag == refusalTag {
			refusal.Message = string(text)
		}
	})
	return refusal
}
