package group

import (
	"strconv"

	"github.com/moldau/moldau/internal/control/metadata"
)

// Names of what a consumer group may set for itself: configurations of the resource type GROUP.
const (
	SessionTimeoutMs     = "consumer.session.timeout.ms"
	HeartbeatIntervalMs  = "consumer.heartbeat.interval.ms"
	AssignmentIntervalMs = "consumer.assignment.interval.ms"
)

// Names of the same for a share group.
const (
	ShareSessionTimeoutMs     = "share.session.timeout.ms"
	ShareHeartbeatIntervalMs  = "share.heartbeat.interval.ms"
	ShareAssignmentIntervalMs = "share.assignment.interval.ms"
)

// groupConfig is what holds for one group.
type groupConfig struct {
	sessionTimeoutMs, heartbeatIntervalMs, assignmentIntervalMs int32
}

func (s *Shard) groupConfig(name string) groupConfig {
	cfg := s.cfg()
	set := s.image().Config(metadata.ConfigResource{Type: metadata.ResourceGroup, Name: name})
	return groupConfig{
		sessionTimeoutMs:     cfg.ConsumerSessionTimeoutMs.Of(set[SessionTimeoutMs]),
		heartbeatIntervalMs:  cfg.ConsumerHeartbeatIntervalMs.Of(set[HeartbeatIntervalMs]),
		assignmentIntervalMs: cfg.ConsumerAssignmentIntervalMs.Of(set[AssignmentIntervalMs]),
	}
}

func (s *Shard) shareGroupConfig(name string) groupConfig {
	cfg := s.cfg()
	set := s.image().Config(metadata.ConfigResource{Type: metadata.ResourceGroup, Name: name})
	return groupConfig{
		sessionTimeoutMs:     cfg.ShareSessionTimeoutMs.Of(set[ShareSessionTimeoutMs]),
		heartbeatIntervalMs:  cfg.ShareHeartbeatIntervalMs.Of(set[ShareHeartbeatIntervalMs]),
		assignmentIntervalMs: cfg.ShareAssignmentIntervalMs.Of(set[ShareAssignmentIntervalMs]),
	}
}

// Of returns what a group has set, where it has. The bounds may be others than when it did.
func (b Bounded) Of(set string) int32 {
	n, err := strconv.ParseInt(set, 10, 32)
	if err != nil {
		return b.Default
	}
	return max(b.Min, min(int32(n), b.Max))
}
