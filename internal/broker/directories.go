package broker

import (
	"context"
	"fmt"
	"slices"

	"github.com/moldau/moldau/internal/broker/replica"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

// dirFailed is told of a data directory that went offline. The others go on, and the controller is told; without that of a
// controller's metadata, or without any, the node cannot go on.
func (b *Broker) dirFailed(dir string, id ids.DirectoryID, err error) {
	b.deps.Logger.Error("data directory is offline", "dir", dir, "directory_id", id.String(), "err", err)
	<-b.opened
	switch {
	case b.store == nil: // and Start says why
	case dir == b.cfg.MetadataLogDir && b.cfg.Roles.Controller:
		b.fail(metadataOffline(dir, err))
	case !slices.ContainsFunc(b.store.Dirs(), func(d log.DirInfo) bool { return d.Err == nil }):
		b.fail(fmt.Errorf("every directory of log.dirs is offline, the last one, %s: %w", dir, err))
	default:
		b.heartbeatNow()
	}
}

func metadataOffline(dir string, err error) error {
	return fmt.Errorf("the directory of the metadata log, %s, is offline: %w", dir, err)
}

// heartbeatNow has a broker send a heartbeat at once, with its metadata offset and the state of its
// data directories.
func (b *Broker) heartbeatNow() {
	if b.brokerRole == nil {
		return
	}
	select {
	case b.brokerRole.news <- struct{}{}:
	default:
	}
}

// troubledDirs returns the directories that have failed since this process has registered, and those without room. All count as such while there is none
// for metadata: the broker does not hear what it is to lead, and others are to lead what they can.
func (b *brokerRole) troubledDirs() (offline, full []ids.DirectoryID) {
	deaf := b.metadataDiskFull()
	for _, d := range b.store.Dirs() {
		switch {
		case d.Err != nil && !d.ID.IsZero():
			offline = append(offline, d.ID)
		case d.Err == nil && (d.Full || deaf):
			full = append(full, d.ID)
		}
	}
	return offline, full
}

// startAssigner has the controller told in which directories the table has replicas.
func (b *brokerRole) startAssigner(table *replica.Config) {
	b.assigner = replica.NewAssigner(replica.AssignerConfig{
		Node: b.cfg.NodeID, BrokerEpoch: b.metadata.epoch.Load, Controller: replicaController{b}, Logger: b.deps.Logger,
		Ready: func() bool { return b.metadata.epoch.Load() >= 0 && b.metadata.Image().KnowsDirectories() },
		TopicName: func(id ids.TopicID) string {
			if t, ok := b.metadata.Image().TopicByID(id); ok {
				return t.Name
			}
			return id.String() // deleted meanwhile
		},
	})
	table.Assigner = b.assigner
	b.assigner.Start()
	b.onStop(func(context.Context) error { b.assigner.Stop(); return nil })
}
