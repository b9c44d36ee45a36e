package tier

import (
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// detach is the job that drops the remote log once tiering is turned off. It does not need the bucket.
func (t *task) detach() (more bool, err error) {
	r := t.remote()
	l := t.p.Log()
	if r.Download {
		return t.endDownload(r)
	}
	if l.Config().Tiered || t.settings.CleanupPaused {
		return false, nil
	}
	if r.Detached {
		return false, t.alignStart()
	}
	start := max(r.Start, l.LocalStartOffset())
	next := metadata.RemoteLog{Detached: true, Start: start, End: max(start, r.End), LastEpoch: ids.NoLeaderEpoch}
	if err := t.commit(r, next); err != nil {
		return false, err
	}
	t.logger.Warn("tiering is turned off; the records that were only in the bucket are deleted",
		"previousStart", r.Start, "start", start, "remoteBytes", r.Bytes)
	t.forgetObjects()
	return true, nil
}

// alignStart deletes the records that a follower had only in the bucket, before an election does.
func (t *task) alignStart() error {
	previous := t.p.Log().StartOffset()
	follower, err := t.p.AlignStart()
	if err == nil && follower != ids.NoNode {
		t.logger.Warn("tiering is turned off; the records that an in-sync replica had only in the bucket are deleted",
			"replica", follower, "previousStart", previous, "start", t.p.Log().StartOffset())
	}
	return err
}
