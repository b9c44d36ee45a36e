package broker

import (
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

// straysNamed is how many stray directories one line of the log names.
const straysNamed = 20

// settleStrays deals with the partition directories that the metadata does not give this broker:
// see custody.Fate. It reports those that stay as they are, which somebody may have copied there.
func (b *brokerRole) settleStrays() {
	for tp := range b.store.Damaged() {
		b.dispose(tp)
	}
	var strays []string
	for _, l := range b.store.Found() {
		b.dispose(l.TopicPartition())
		stray, err := b.forgetStray(l)
		if err != nil {
			b.deps.Logger.Error("stray partition cannot be closed", "partition", l.TopicPartition().String(), "err", err)
		}
		if stray {
			strays = append(strays, l.Dir())
		}
	}
	if len(strays) == 0 {
		return
	}
	advice := "a multi-node cluster cannot adopt copied directories: migrate with MirrorMaker 2, and remove them when they are no longer needed"
	if b.cfg.Lone() {
		advice = "register them with `moldau topic adopt`, or remove them"
	}
	b.deps.Logger.Warn("partition directories belong to no topic and are left alone; "+advice, "count", len(strays),
		"dirs", strings.Join(strays[:min(len(strays), straysNamed)], ","))
}

// dispose carries out the fate of a log, unless the metadata gives it to this broker.
func (b *brokerRole) dispose(tp ids.TopicPartition) {
	b.metadata.applying.Lock()
	defer b.metadata.applying.Unlock()
	r, ok := b.store.Replica(tp)
	if !ok || b.isAssigned(tp) {
		return
	}
	switch fate, err := b.table.Dispose(r, b.metadata.pendingImage.Load()); {
	case err != nil:
		b.deps.Logger.Error("failed to remove a replica that the metadata does not give this broker", "partition", tp.String(), "err", err)
	case fate == custody.Delete:
		b.deps.Logger.Info("deleted a replica that was moved or deleted while this broker was down", "partition", tp.String())
	}
}

// isAssigned reports whether the metadata gives this broker the log that it has of a partition.
func (b *brokerRole) isAssigned(tp ids.TopicPartition) bool {
	t, ok := b.metadata.pendingImage.Load().Topic(tp.Topic)
	return ok && b.store.Holds(tp, t.ID) && int(tp.Partition) < len(t.Partitions) && slices.Contains(t.Partitions[tp.Partition].Replicas, b.cfg.NodeID)
}

// forgetStray closes a log if it is a stray. The metadata does not move between the two, but does not wait for the disk either.
func (b *brokerRole) forgetStray(l *log.Log) (stray bool, err error) {
	b.metadata.applying.Lock()
	var closeFiles func() error
	if stray = b.isStray(l); stray {
		closeFiles, err = b.store.Forget(l.TopicPartition())
	}
	b.metadata.applying.Unlock()
	if closeFiles != nil {
		err = closeFiles()
	}
	return stray, err
}

func (b *brokerRole) isStray(l *log.Log) bool {
	tp := l.TopicPartition()
	if b.store.Log(tp) != l {
		return false // deleted, or replaced, since it was found
	}
	if b.isAssigned(tp) {
		return false // though it may not be served: a damaged log waits for the partition's leader
	}
	p, err := b.table.ByName([]byte(tp.Topic), tp.Partition)
	return err != nil || p.Log() != l
}
