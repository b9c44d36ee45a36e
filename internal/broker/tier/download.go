package tier

import (
	"fmt"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// endDownload detaches a restored partition once its replicas have downloaded the records. That deletes
// nothing, so it does not wait for a paused cleanup. If the topic has been tiered meanwhile, the records
// stay where they are.
func (t *task) endDownload(r metadata.RemoteLog) (ended bool, err error) {
	l := t.p.Log()
	if l.Config().Tiered {
		next := r
		next.Download = false
		return true, t.commit(r, next)
	}
	if all, _ := t.p.Downloaded(); !all {
		return false, nil
	}
	if local := l.LocalStartOffset(); local > r.Start && r.Start < r.End {
		return false, fmt.Errorf("offsets %d to %d are only in the bucket; make another replica the leader, "+
			"or set remote.storage.enable=true", r.Start, local-1)
	}
	// No replica begins later than the others, so none is short.
	next := metadata.RemoteLog{Detached: true, Start: r.Start, End: r.Start, LastEpoch: ids.NoLeaderEpoch}
	if err := t.commit(r, next); err != nil {
		return false, err
	}
	t.logger.Info("the replicas have the restored records, and no longer need the bucket", "start", r.Start, "end", r.End)
	t.forgetObjects()
	return true, nil
}
