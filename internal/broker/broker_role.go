package broker

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moldau/moldau/internal/broker/backup"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/disks"
	"github.com/moldau/moldau/internal/broker/handler"
	"github.com/moldau/moldau/internal/broker/link"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/replica"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/broker/telemetry"
	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

// brokerRole is the part of a node that holds partitions and serves clients (Java: BrokerServer).
type brokerRole struct {
	*node
	colocated *controllerRole // nil on a broker-only node

	listeners       []net.Listener                // as in cfg.Listeners
	server          atomic.Pointer[server.Server] // nil until clients are served
	serve           sync.WaitGroup                // one for each listener and periodic task
	connectionsByIP connectionsByIP               // of node.current

	table        *replica.Table
	mover        *replica.Mover
	diskKeeper   *disks.Keeper
	assigner     *replica.Assigner
	replication  *replication // nil in a single-node cluster
	coordinators *coordinators
	remote       *remoteStorage
	backup       *backup.Service
	links        *link.Service
	telemetry    *telemetry.Receiver

	keepsLedger bool        // whatever the feature level; set by assess
	outdated    custody.Set // the replicas that were found on an old copy of a disk; set by assess
	altersAside atomic.Bool // a set-aside replica is being restored or discarded

	verifiesBackup atomic.Bool // a restore point is being read back

	ledgerStops chan chan struct{}                        // see announceStop; set by keepLedger
	stamps      atomic.Pointer[map[ids.DirectoryID]int64] // see publishStamps

	retainedChanged chan struct{}                        // see keepRetained
	lostCopies      atomic.Pointer[[]custody.LostCopies] // for heartbeats; set by keepRetained

	forward   *forwarder
	lifecycle *lifecycle
	// news has a token when a data directory has failed, is full or has space again, or a topic
	// was deleted, and no heartbeat has reported that yet.
	news chan struct{}
}

// checkListeners finds out whether the ports for clients are free, and opens those that the system chooses.
func (b *brokerRole) checkListeners() error {
	b.listeners = make([]net.Listener, len(b.cfg.Listeners))
	for i, at := range b.cfg.Listeners {
		var err error
		if at.Port == 0 { // it would be another one the next time
			b.listeners[i], err = b.listenAt(at)
		} else if err = b.deps.MayListen(at.Address()); err != nil {
			err = fmt.Errorf("listener %s: %w", at.Name, err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// openListeners opens the ports for clients, who wait until serveClients.
func (b *brokerRole) openListeners(context.Context) (err error) {
	for i, at := range b.cfg.Listeners {
		if at.Port == 0 {
			continue
		}
		if b.listeners[i], err = b.listenAt(at); err != nil {
			return err
		}
	}
	return nil
}

// startPartitions makes what a broker has: partitions, and coordinators on them.
func (b *brokerRole) startPartitions() {
	table := replica.Config{Node: b.cfg.NodeID, Logs: b.store, Settings: b.settings, Logger: b.deps.Logger}
	if r := b.replication; r != nil {
		table.Peers = b.peers()
		table.ActiveBrokerEpoch = b.metadata.activeBrokerEpoch
		table.Followers = r.fetchers
	}
	table.Restorer = b.remote.restorer
	table.OnChange = b.remote.tasks.Changed
	b.onStop(func(context.Context) error { b.remote.restorer.Stop(); return nil })
	b.startRemoteReader()
	b.startAssigner(&table)
	table.Gate = new(partition.Gate)
	b.table = replica.NewTable(table)
	b.backup = b.newBackup(table.Gate)
	b.links = b.newLinks()
	b.metadata.followers.links = b.links.Changed
	if r := b.replication; r != nil {
		r.isr.Start(b.table)
	}
	b.startMover()
	b.coordinators = b.newCoordinators()
	b.onStop(func(context.Context) error { b.coordinators.stop(); return nil })
	b.metadata.followers.partitions, b.metadata.followers.coordinators = b.table, b.coordinators
}

// settings says what the configs of a topic mean for its partitions.
func (b *brokerRole) settings(img *metadata.Image, topic string) (log.Config, partition.Policy) {
	cfg, overrides := b.current.Load(), img.Config(metadata.ConfigResource{Type: metadata.ResourceTopic, Name: topic})
	t := cfg.Topic(overrides)
	if cfg.RollbackUnconfirmed {
		t.Log.RetentionMs, t.Log.RetentionBytes = -1, -1
	}
	var link *metadata.LinkedTopic
	if known, ok := img.Topic(topic); ok {
		link = known.Link
	}
	leaderThrottled, followerThrottled := cfg.ThrottledReplicas(overrides)
	return t.Log, partition.Policy{
		Durability:           durabilities[t.AckDurability],
		MinInSyncReplicas:    t.MinISR,
		MaxMessageBytes:      min(t.Log.MaxMessageBytes, b.cfg.SocketRequestMaxBytes), // followers take no larger answers: see startReplication
		SegmentBytes:         t.Log.SegmentBytes,
		TimestampBeforeMaxMs: t.TimestampBeforeMaxMs,
		TimestampAfterMaxMs:  t.TimestampAfterMaxMs,
		DecompressedBytesMax: t.DecompressedBytesMax,
		LogAppendTime:        t.LogAppendTime,
		ReplicaLagMax:        b.cfg.Replication.LagMax,
		Compact:              t.Log.CompactPolicy,
		Contract:             t.Contract,
		KeepCommitted:        !t.UncleanElection,
		Recompress:           t.Recompress,
		Codec:                t.Codec,
		Level:                t.Level,
		LeaderThrottled:      leaderThrottled,
		FollowerThrottled:    followerThrottled,
		Link:                 link,
		Upload: partition.UploadPolicy{
			Paused:   t.Remote.CopyDisabled || link != nil && link.State == metadata.LinkReversing,
			LagMs:    t.Remote.CopyLagMs,
			LagBytes: t.Remote.CopyLagBytes,
		},
	}
}

var durabilities = map[config.Durability]partition.Durability{
	config.DurabilityAuto:  partition.DurabilityAuto,
	config.DurabilityFsync: partition.DurabilityFsync,
	config.DurabilityOS:    partition.DurabilityOS,
}

// startLogMaintenance begins the upkeep of the logs, once it is known which are in use, and goes on with what was being moved.
func (b *brokerRole) startLogMaintenance(context.Context) error {
	b.settleStrays()
	b.store.Start()
	b.keepDisks()
	return nil
}

// addHandlerDeps gives the handlers the partitions, the coordinators and the way to the active controller.
func (b *brokerRole) addHandlerDeps(deps *handler.Deps) {
	b.forward = b.newForwarder(b.localController())
	deps.Partitions, deps.LogDirs, deps.MoveReplica = located{b.table, b.metadata.Image}, b.store, b.mover.Move
	deps.RemoteReader = b.remote.reader
	deps.Faults = b.table.Faults
	deps.AlterAside = b.alterAside
	deps.Backup = b.backupCommand
	deps.Links = b.links
	deps.Telemetry = b.telemetry
	deps.ClientConns = func() []*server.Conn { return b.server.Load().Clients() }
	if b.remote.owner != nil {
		deps.ClaimBucket = b.remote.owner.Do
	}
	deps.BackupPeer = b.backup.Serve
	deps.DirReports = b.diskKeeper.Report
	deps.DiskReport = b.diskReport
	deps.TieringReport = b.tieringReport
	deps.Controller, deps.ToController, deps.Groups = b.forward, b.forward.toController, b.coordinators.groups
	deps.Transactions, deps.Markers, deps.HasValidLease = b.coordinators.transactions, b.coordinators.markers, b.hasValidLease
	deps.Queues, deps.ShareStates = b.coordinators.queues, b.coordinators.shares
	if b.monitor.history != nil {
		deps.History = b.monitor.history
	}
	if b.replication != nil {
		deps.ToBroker, deps.ToLeader = b.replication.verifications.Request, b.replication.toLeaders.Request
	}
}

// localController returns the controller of this node, active or not.
func (b *brokerRole) localController() decider {
	if b.colocated == nil {
		return noController{}
	}
	return b.colocated.controller
}

// metadataDiskFull reports whether this node may have missed decisions because it could not store them.
func (b *brokerRole) metadataDiskFull() bool {
	return b.colocated != nil && b.colocated.voter.MayBeStale()
}

// hasValidLease reports whether no other broker can lead yet what this one leads.
func (b *brokerRole) hasValidLease() bool {
	return b.cfg.Lone() || b.lifecycle.counts() && !b.metadataDiskFull()
}

func (b *brokerRole) limits() server.Config {
	limits := server.DefaultConfig()
	limits.MemoryBytes = server.MemoryBudget(b.cfg.QueuedMaxRequestBytes)
	limits.RequestBytesMax = int(b.cfg.SocketRequestMaxBytes)
	limits.IdleMax = b.cfg.ConnectionsMaxIdle
	limits.ConnectionFilesMax = b.deps.OpenFilesMax / 5 * 4 // logs always have the others
	limits.ProtectedListener = b.protectedListener()
	limits.DiskFull = b.store.AnyFull
	return limits
}

// serveClients serves clients.
func (b *brokerRole) serveClients(context.Context) error {
	deps := server.Deps{Handler: b.handlers.BrokerListener(), ConnectionsMax: b.connectionsMax, Connected: b.store.LendFiles, Completed: b.monitor.hooks.Request, Logger: b.deps.Logger}
	deps.TLS = b.serverTLS()
	deps.SASL, deps.Login = b.sasl, b.loginEnded
	deps.ConnectionQuotas = &connectionQuotas{b: b}
	if b.nodes != nil {
		deps.Peers = brokersOnly{b.nodes}
	}
	srv, err := server.New(b.limits(), deps)
	if err != nil {
		return err
	}
	b.server.Store(srv)
	for i, l := range b.listeners {
		b.serve.Go(func() { b.watchListener(srv.Serve(l, b.cfg.Listeners[i].Name), b.cfg.Listeners[i]) })
	}
	stopCheckpoints := every(&b.serve, b.checkpointInterval(), b.checkpointHighWatermarks)
	stopRetries := every(&b.serve, retryEvery, b.metadata.retry)
	b.onStop(func(ctx context.Context) error {
		stopCheckpoints()
		stopRetries()
		b.coordinators.stop() // who waits for a rebalance is answered, or the server would wait with him
		err := srv.Stop(ctx)
		b.serve.Wait()
		return err
	})
	return nil
}

// retryEvery is how often partitions are tried again that could not be opened.
const retryEvery = 5 * time.Second

// checkpointInterval is how often high watermarks are written, and the stamps of the ledger raised.
func (b *brokerRole) checkpointInterval() time.Duration {
	return max(b.cfg.HighWatermarkCheckpoint, time.Second)
}

// checkpointHighWatermarks writes replication-offset-checkpoint.
func (b *brokerRole) checkpointHighWatermarks() {
	if err := b.store.CheckpointHighWatermarks(); err != nil {
		b.deps.Logger.Error("cannot write the high watermark checkpoint", "err", err)
	}
}
