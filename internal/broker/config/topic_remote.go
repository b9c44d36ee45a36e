package config

import "github.com/moldau/moldau/internal/storage/log"

const (
	topicTiered     = "remote.storage.enable"
	copyDisable     = "remote.log.copy.disable"
	deleteOnDisable = "remote.log.delete.on.disable"
)

// TopicRemote is a topic's configuration of tiered storage. Local retention is in log.Config.
type TopicRemote struct {
	Enabled      bool
	CopyDisabled bool // uploads are paused

	// A closed segment is uploaded once its newest record is CopyLagMs old, or once CopyLagBytes
	// follow it in the log, whichever comes first. So 0 in either means at once. -1 means that this
	// condition is never met; they are never both -1.
	CopyLagMs    int64
	CopyLagBytes int64
}

func (r topicValues) flag(name string) bool {
	parsed, _ := r.get(name)
	return parsed.b
}

// localRetention returns local.retention.ms or .bytes with -2 resolved, and -1 for no limit.
func (r topicValues) localRetention(unit string) int64 {
	if n := r.number("local.retention." + unit); n != -2 {
		return n
	}
	return max(-1, r.number("retention."+unit))
}

// copyLag returns remote.copy.lag.ms or .bytes. Local retention limits it, since only uploaded
// segments leave the disk.
func (r topicValues) copyLag(unit string) int64 {
	lag, local := r.number("remote.copy.lag."+unit), r.localRetention(unit)
	if lag < 0 || local >= 0 && local < lag {
		return local
	}
	return lag
}

// remote resolves the settings of tiered storage for a topic whose log has the config c.
// Records are compacted only after their upload, so a compacted topic neither pauses nor delays it.
// The controller rejects those settings, but log.cleanup.policy can change after they were set.
func (r topicValues) remote(c *log.Config) TopicRemote {
	t := TopicRemote{
		Enabled:      r.flag(topicTiered),
		CopyDisabled: r.flag(copyDisable) && !c.CompactPolicy,
		CopyLagMs:    r.copyLag("ms"),
		CopyLagBytes: r.copyLag("bytes"),
	}
	if c.CompactPolicy || t.CopyLagMs < 0 && t.CopyLagBytes < 0 {
		t.CopyLagMs = 0
	}
	return t
}
