package replica

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/segment"
)

// recordFailure records why an assigned partition could not be opened.
func (t *Table) recordFailure(local *metadata.LocalPartition, cause error) {
	t.mu.Lock()
	again := false
	if known := t.mu.byID[local.TopicID]; known != nil {
		if known.failed == nil {
			known.failed = make(map[int32]error)
		}
		again = known.failed[local.TP.Partition] != nil
		known.failed[local.TP.Partition] = errors.Join(kerr.KafkaStorageError, cause)
	}
	t.mu.Unlock()
	key := PartitionKey{Topic: local.TopicID, Partition: local.TP.Partition}
	if errors.Is(cause, segment.ErrCorrupt) && !local.OnlyCopy(t.cfg.Node) && t.cfg.Assigner != nil {
		if local.Directory(t.cfg.Node) != metadata.LostDirectory {
			t.reportLost(key, local.TP, cause)
		}
		return
	}
	next := "retrying every few seconds"
	if errors.Is(cause, segment.ErrCorrupt) {
		next = "restore its directory from a backup and restart the broker (docs/operate/backup.md#damaged-files), or delete the topic"
	}
	if !again && !errors.Is(cause, errUnverified) && !errors.Is(cause, errReviving) {
		t.cfg.Logger.Error("partition cannot be opened and is not served; "+next, "partition", local.TP.String(), "err", cause)
	}
}

// retryMax bounds how long one Retry delays metadata updates. Each call starts at a random
// partition, so none is starved.
const retryMax = 100 * time.Millisecond

// Retry tries again to open the partitions that failed, since disk space, file descriptors or a
// responsive leader may now be available. Corrupt logs are not reopened, but damaged logs that
// stayed online are taken offline once another replica can take over. Retry also repeats the
// deletions that failed for lack of disk space.
//
// It returns the partitions of which this broker has become the leader. img must be the image last
// passed to Apply, and the two must not run concurrently.
func (t *Table) Retry(img *metadata.Image) (led []metadata.LocalPartition) {
	t.failOverDamaged()
	t.setAsideRejected(img)
	began := time.Now()
	for _, local := range t.unopened(img) {
		if time.Since(began) > retryMax {
			break
		}
		if t.applyState(&local, img) {
			led = append(led, local)
		}
		if _, err := t.ByID(local.TopicID, local.TP.Partition); err == nil {
			t.cfg.Logger.Info("partition opened after an earlier failure and is served again",
				"partition", local.TP.String())
		}
	}
	t.cfg.Logs.RetryDeletions()
	if len(led) > 0 {
		t.leadership.begin()
	}
	return led
}

func (t *Table) unopened(img *metadata.Image) (out []metadata.LocalPartition) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for id, known := range t.mu.byID {
		for number, cause := range known.failed {
			now, ok := img.TopicByID(id)
			if !ok || errors.Is(cause, segment.ErrCorrupt) || !slices.Contains(now.Partitions[number].Replicas, t.cfg.Node) {
				continue
			}
			out = append(out, metadata.LocalPartition{
				TP: ids.TopicPartition{
					Topic:     now.Name,
					Partition: number,
				}, TopicID: id, Partition: *now.Partitions[number],
			})
		}
	}
	return out
}
