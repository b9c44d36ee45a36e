package replica

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

// recordFailure notes why a partition that this broker should have is not served.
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
	key := PartitionKey{local.TopicID, local.TP.Partition}
	if errors.Is(cause, log.ErrCorrupt) && !local.OnlyCopy(t.cfg.Node) && t.cfg.Assigner != nil {
		if local.Directory(t.cfg.Node) != metadata.LostDirectory {
			t.reportLost(key, local.TP, cause)
		}
		return
	}
	next := "retrying every few seconds"
	if errors.Is(cause, log.ErrCorrupt) {
		next = "restore its directory from a backup and restart the broker, or delete the topic"
	}
	if !again && !errors.Is(cause, errUnverified) {
		t.cfg.Logger.Error("partition cannot be opened and is not served; "+next, "partition", local.TP.String(), "err", cause)
	}
}

// retryMax bounds how long one Retry holds up the metadata; it begins with any partition.
const retryMax = 100 * time.Millisecond

// Retry opens what could not be opened before, for there may be room on the disk by now, or descriptors, or a leader that answers; a damaged log stays
// damaged, and is given up once another replica can take over. Likewise it deletes the logs of deleted partitions that found no room to go. It returns the
// partitions that this broker leads since. img is what Apply was given last; neither may run beside the other.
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
			t.cfg.Logger.Info("partition opened after an earlier failure and is served again", "partition", local.TP.String())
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
			if !ok || errors.Is(cause, log.ErrCorrupt) || !slices.Contains(now.Partitions[number].Replicas, t.cfg.Node) {
				continue
			}
			out = append(out, metadata.LocalPartition{
				TP: ids.TopicPartition{Topic: now.Name, Partition: number}, TopicID: id, Partition: now.Partitions[number],
			})
		}
	}
	return out
}
