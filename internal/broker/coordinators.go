package broker

import (
	"context"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/coordinator/group"
	"github.com/moldau/moldau/internal/broker/coordinator/markers"
	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/broker/coordinator/share"
	"github.com/moldau/moldau/internal/broker/coordinator/txn"
	"github.com/moldau/moldau/internal/broker/queue"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// txnCommitTimeout is how long the transaction coordinator waits for the in-sync replicas before it
// responds with COORDINATOR_NOT_AVAILABLE.
const txnCommitTimeout = 5 * time.Second

// coordinators have the shards of the partitions of internal topics that this broker leads.
type coordinators struct {
	node                 ids.NodeID
	groups, transactions *runtime.Runtime
	shares               *share.Client
	byTopic              map[string]*runtime.Runtime // all of the above; not changed
	markers              *markers.Writer
	queues               *queue.Table // of the other partitions that this broker leads
}

// newCoordinators returns coordinators that have no partition yet.
func (b *brokerRole) newCoordinators() *coordinators {
	c := &coordinators{node: b.cfg.NodeID}
	c.markers = &markers.Writer{
		Partitions:  located{b.table, b.metadata.Image},
		Coordinator: func(topic string) *runtime.Runtime { return c.byTopic[topic] },
		Lease:       b.hasValidLease,
	}
	c.shares = b.newShareCoordinator()
	c.queues = b.newQueues(c.shares)
	c.groups, c.transactions = b.newGroupCoordinator(c), b.newTransactionCoordinator(c.markers)
	c.byTopic = map[string]*runtime.Runtime{config.OffsetsTopic: c.groups, config.TransactionsTopic: c.transactions, share.Topic: c.shares.Local}
	return c
}

func (b *brokerRole) newGroupCoordinator(c *coordinators) *runtime.Runtime {
	return runtime.New(runtime.Config{
		Topic:      config.OffsetsTopic,
		Partitions: b.table,
		NewShard: func(number int32, batchBytesMax func() int) runtime.Shard {
			return group.New(func() group.Config { return b.current.Load().Groups }, b.metadata.pendingImage.Load, batchBytesMax, b.deps.Logger, number)
		},
		CommitTimeout: b.cfg.OffsetsCommitTimeout,
		Send:          c.changeShareState,
		Restoring:     b.hasPlan,
		DataLoss: "The offset commits in them are lost: affected groups resume from an earlier commit, or from auto.offset.reset. " +
			"Check them with moldau group lag, and correct them with moldau group reset",
		Logger: b.deps.Logger,
	})
}

// hasPlan reports whether the topics of a restored cluster are still being created.
func (b *brokerRole) hasPlan() bool { return !b.metadata.Image().Backup().Plan.IsZero() }

// newTransactionCoordinator sets no DataLoss: without one of its records, a coordinator could abort
// a transaction that some partitions have committed.
func (b *brokerRole) newTransactionCoordinator(local *markers.Writer) *runtime.Runtime {
	sender := &markers.Sender{Node: b.cfg.NodeID, Local: local, Image: b.metadata.pendingImage.Load, Logger: b.deps.Logger}
	sender.RecordOutcome = b.remote.client.RecordOutcome
	if b.replication != nil {
		sender.Remote = b.replication.markers.Request
	}
	return runtime.New(runtime.Config{
		Topic:      config.TransactionsTopic,
		Partitions: b.table,
		NewShard: func(_ int32, batchBytesMax func() int) runtime.Shard {
			return txn.New(txn.Deps{
				Config:        b.cfg.Transactions,
				EpochPerTxn:   func() bool { return b.metadata.pendingImage.Load().EpochPerTxn() },
				BatchBytesMax: batchBytesMax,
				Logger:        b.deps.Logger,
			})
		},
		CommitTimeout: txnCommitTimeout,
		Send: func(ctx context.Context, epoch ids.LeaderEpoch, message any) any {
			sent := message.(*txn.Markers)
			sender.Send(ctx, epoch, sent)
			if ended := b.monitor.hooks.TransactionEnded; ended != nil && ctx.Err() == nil {
				ended(sent.Commit)
			}
			return message
		},
		Logger: b.deps.Logger,
	})
}

// Apply follows a change of the metadata, after the table of partitions has. A group may have offsets of any topic,
// whichever brokers had that.
func (c *coordinators) Apply(delta *metadata.Delta, img *metadata.Image) {
	if delta.OnlyRemoteLogs() {
		return
	}
	changes := delta.LocalChanges(c.node)
	for i := range changes.Deleted {
		c.resigned(changes.Deleted[i].TP)
	}
	c.Elected(changes.Leaders)
	for i := range changes.Followers {
		c.resigned(changes.Followers[i].TP)
	}
	c.queues.LeadersChanged()
	var deleted group.TopicsDeleted
	for _, gone := range slices.Concat(delta.DeletedTopics(), delta.ForgottenTopics()) {
		deleted.Topics = append(deleted.Topics, group.DeletedTopic{Name: gone.Name, ID: gone.ID})
		if _, retained := img.RetainedTopic(gone.ID); retained {
			deleted.Retained = append(deleted.Retained, gone.ID)
		}
	}
	if len(deleted.Topics) > 0 || delta.RetainedChanged() {
		c.groups.NotifyAll(&deleted)
		c.shares.Local.NotifyAll(share.TopicsDeleted{})
	}
}

// Elected has the shards loaded of the partitions among these that have some.
func (c *coordinators) Elected(led []metadata.LocalPartition) {
	for i := range led {
		if r := c.byTopic[led[i].TP.Topic]; r != nil {
			r.Elected(led[i].TP.Partition, led[i].LeaderEpoch)
		}
	}
}

func (c *coordinators) resigned(tp ids.TopicPartition) {
	if r := c.byTopic[tp.Topic]; r != nil {
		r.Resigned(tp.Partition)
	}
}

// stop discards every shard. Transactions go first, since they write markers to groups.
func (c *coordinators) stop() {
	c.transactions.Stop()
	c.groups.Stop()
	c.queues.Stop()
	c.shares.Local.Stop()
}
