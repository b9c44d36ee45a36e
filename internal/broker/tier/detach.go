package tier

import (
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// detach is the job that drops the remote log once tiering is turned off. It does not need the bucket.
func (t *task) detach() (more bool, err error) {
	r := t.remote()
	l := t.p.Log()
	if r.Detached || l.Config().Tiered || t.settings.CleanupPaused {
		return false, nil
	}
	start := max(r.Start, l.LocalStartOffset())
	next := metadata.RemoteLog{Detached: true, Start: start, End: start, LastEpoch: ids.NoLeaderEpoch}
	if err := t.commit(r, next); err != nil {
		return false, err
	}
	t.logger.Warn("tiering is turned off; the records that were only in the bucket are deleted",
		"previousStart", r.Start, "start", start, "remoteBytes", r.Bytes)
	t.forgetObjects()
	return false, nil
}
