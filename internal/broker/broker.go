package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/handler"
	"github.com/moldau/moldau/internal/broker/telemetry"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/maintenance"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// Deps is the world that a broker lives in.
type Deps struct {
	FS     vfs.FS
	Listen func(network, address string) (net.Listener, error)
	// MayListen returns the error that Listen would return, without a port that is open for a moment; nil: what Listen returns.
	MayListen func(address string) error
	// Dial reaches other nodes; a lone one needs none.
	Dial   func(ctx context.Context, network, address string) (net.Conn, error)
	Logger *slog.Logger
	// LogLevel is the least that Logger logs, for clients to change; nil: theirs is without effect.
	LogLevel *slog.LevelVar
	// LeaseClock goes on while the machine is suspended, unlike that of package time, as the controller's does; nil: time.Now.
	LeaseClock func() time.Time
	Resolver   Resolver // nil: net.DefaultResolver
	// OpenFilesMax is how many files logs and connections may have open together, for a node that
	// shares its process. 0 means nearly all that the process may open.
	OpenFilesMax int
	// NoReserve omits the file that holds back disk space in each data directory.
	NoReserve bool
	// Profiles serves /debug/pprof/ for http.pprof.enable. It is given by the program, because importing
	// net/http/pprof would add those routes to the default mux of every program that embeds a node.
	Profiles http.Handler
	// OwnsProcess says that the node is what the process is for. Only then does a debug bundle get the
	// process's profiles, and metrics without http.listener.
	OwnsProcess bool
	// OpenS3 is nil in a program without an S3 client.
	OpenS3 config.S3Opener
	// Bucket, if not nil, replaces the store that remote.storage.url names.
	Bucket objstore.Store
	// OtherBucket, if not nil, replaces the stores of other URLs, which a restore reads.
	OtherBucket func(url string) (objstore.Store, error)
	// Version is the program's, which the console shows.
	Version string
}

// Broker is one node: a broker, a controller or both. It starts the common node and its roles in
// order, and connects them. Its methods belong to one goroutine, except for Addr and Failed.
type Broker struct {
	*node
	brokerRole     *brokerRole     // nil on a controller-only node
	controllerRole *controllerRole // nil on a broker-only node
}

// New returns a broker that has not touched anything yet.
func New(cfg *config.Broker, deps Deps) (*Broker, error) {
	if deps.FS == nil || deps.Listen == nil || deps.Logger == nil {
		return nil, errors.New("a broker needs a file system, a way to listen and a logger")
	}
	if deps.MayListen == nil {
		deps.MayListen = func(address string) error {
			l, err := deps.Listen("tcp", address)
			if err != nil {
				return err
			}
			return l.Close()
		}
	}
	if deps.LeaseClock == nil {
		deps.LeaseClock = time.Now
	}
	if deps.Resolver == nil {
		deps.Resolver = net.DefaultResolver
	}
	if deps.OpenFilesMax == 0 {
		deps.OpenFilesMax = openFilesMax()
	}
	if !cfg.Lone() && deps.Dial == nil {
		return nil, errors.New("a node of a multi-node cluster needs a dialer")
	}
	b := &Broker{node: newNode(cfg, deps)}
	if cfg.Roles.Controller {
		firstAdmin, err := controller.FirstAdminRecords(cfg.FirstAdmin.User, cfg.FirstAdmin.Password)
		if err != nil {
			return nil, fmt.Errorf("bootstrap.admin.password: %w", err)
		}
		b.controllerRole = &controllerRole{node: b.node, firstAdmin: firstAdmin}
	}
	if cfg.Roles.Broker {
		b.brokerRole = &brokerRole{node: b.node, colocated: b.controllerRole, news: make(chan struct{}, 1), retainedChanged: make(chan struct{}, 1)}
	}
	b.newMetrics()
	if cfg.Roles.Broker {
		b.brokerRole.telemetry = telemetry.New(cfg.Telemetry, b.deps.Logger)
	}
	return b, nil
}

// Start starts the node and returns once it serves clients, or, as a controller alone, once the quorum decides. A port in use leaves the data as it
// was. After an error everything that was started is stopped again.
func (b *Broker) Start(ctx context.Context) error {
	ctx, b.giveUp = context.WithCancelCause(ctx)
	defer b.giveUp(nil)
	for _, step := range b.startSteps() {
		if err := step(ctx); err != nil {
			return errors.Join(err, b.Stop(context.WithoutCancel(ctx)))
		}
	}
	return nil
}

// step is one step of starting a node. It registers with onStop whatever undoes it.
type step func(context.Context) error

func (b *Broker) startSteps() []step {
	steps := []step{b.watchAudit, b.watchDisks, b.warnOfPlaintext, b.loadCertificates, b.startContracts, b.listen, b.serveHTTP, b.openRemote, b.readFounding, b.openStore, b.joinQuorum, b.exportNode, b.openLogs, b.markOpened, b.awaitQuorum, b.settleFounding}
	if r := b.brokerRole; r != nil {
		steps = append(steps, r.register, r.startLogMaintenance, r.keepRetained, r.keepLedger, r.openListeners, r.unfence, r.startRemote, r.finishRestore, b.copyAudit, r.startBackup, r.serveClients, r.startLinks, r.exportBroker, r.enableControlledShutdown)
	} else {
		steps = append(steps, b.copyAudit, b.controllerRole.storeClusterID) // a broker does that when it registers
	}
	return append(steps, b.watchIgnoredACLs, b.markServing)
}

// Stop stops the node: first clients, then decisions, then the logs. It waits for a disk that is slow. For one that is stalled it does not:
// it returns an error then, and the rest of the node stops when the disk answers, or with the process.
func (b *Broker) Stop(ctx context.Context) error {
	parts := b.stop
	b.stop = nil
	return b.unlessStalled(func() (err error) {
		for _, stop := range slices.Backward(parts) {
			err = errors.Join(err, stop(ctx))
		}
		return err
	})
}

// Failed tells why the node cannot go on, when it cannot; the caller stops it then.
func (b *Broker) Failed() <-chan error { return b.failed }

// Addr is the address of the first listener for clients; of a controller alone, of the first one for nodes.
func (b *Broker) Addr() string {
	if b.brokerRole == nil {
		return b.controllerRole.listeners[0].Addr().String()
	}
	return b.brokerRole.listeners[0].Addr().String()
}

// listen opens the ports for nodes and finds out whether those for clients are free. These stay closed until the node is about to serve: an open port would
// tell a client, a load balancer or an orchestrator that it does, while it checks its logs or waits for the quorum (as Kafka).
func (b *Broker) listen(ctx context.Context) error {
	if err := b.prepareSASL(ctx); err != nil {
		return err
	}
	if b.brokerRole != nil {
		if err := b.brokerRole.checkListeners(); err != nil {
			return err
		}
	}
	if b.controllerRole != nil && !b.cfg.Lone() {
		return b.controllerRole.openListeners()
	}
	return nil
}

// openStore takes the data directories, whose logs follow in openLogs.
func (b *Broker) openStore(ctx context.Context) error {
	defer close(b.opened)
	if err := b.checkExpectedDirs(); err != nil {
		return err
	}
	store, err := log.NewStore(log.StoreConfig{
		FS:                            b.deps.FS,
		Dirs:                          b.cfg.LogDirs,
		MetadataDir:                   b.cfg.MetadataLogDir,
		NodeID:                        b.cfg.NodeID,
		OpenFilesMax:                  b.deps.OpenFilesMax,
		RecoveryThreads:               b.cfg.RecoveryThreads,
		ProducerExpirationInterval:    b.cfg.ProducerExpirationInterval,
		RetentionCheckInterval:        b.cfg.RetentionCheckInterval,
		FlushCheckInterval:            b.cfg.FlushCheckInterval,
		RecoveryCheckpointInterval:    b.cfg.RecoveryCheckpointInterval,
		StartOffsetCheckpointInterval: b.cfg.StartOffsetCheckpointInterval,
		ReservedBytes:                 b.reservedBytes(),
		Cordoned:                      func(dir string) bool { return b.current.Load().Closed(dir) },
		Avoid:                         b.avoidsDir,
		KeepManifests:                 b.keepsManifests,
		Cleaner:                       func() log.CleanerConfig { return b.current.Load().Cleaner },
		Config:                        b.unconfiguredLog,
		Logger:                        b.deps.Logger,
		OnDirFailure:                  b.dirFailed,
		OnDiskFullChange:              b.heartbeatNow,
		MayDeleteUploaded:             func() bool { return b.brokerRole != nil && b.brokerRole.remote.mayDeleteUploaded() },
		CheckUploaded:                 b.checkUploaded,
		OnDiskShort:                   b.diskShort,
		OnRetainedErased:              b.noteRetainedChange,
		OnDamage:                      b.logDamaged,
		Check:                         b.checkDirectory,
		Outdates:                      custody.Outdates,
		Progress:                      &b.monitor.progress,
	})
	if err != nil {
		return err
	}
	b.store = store
	b.onStop(func(context.Context) error { return store.Close() })
	if have, want := store.ClusterID(), b.cfg.ClusterID; have != "" && want != "" && have != want {
		return fmt.Errorf("the data in %s belongs to cluster %s, but CLUSTER_ID is %s; set CLUSTER_ID to %[2]s, or mount another volume", b.cfg.LogDirs[0], have, want)
	}
	if b.controllerRole != nil {
		if err := b.controllerRole.prepareFounding(); err != nil {
			return err
		}
	}
	// Nobody needs the vote of a lone node, which would fence itself meanwhile; and until Kafka's logs are taken over the metadata log would pass for Kafka's too.
	if b.cfg.Lone() || store.HasKafkaLogs() {
		return b.openLogs(ctx)
	}
	return nil
}

// keepsManifests reports whether no earlier release can run on the logs any more. A start that fails may close them without any metadata.
func (b *Broker) keepsManifests() bool {
	return b.metadata != nil && b.metadata.Image().Features()[metadata.VersionFeature] >= metadata.SafetyVersion
}

// unconfiguredLog is the config of a log until the metadata gives it that of its topic. It deletes nothing.
func (b *Broker) unconfiguredLog(string) log.Config {
	cfg := b.cfg.Topic(nil).Log
	cfg.DeletePolicy, cfg.CompactPolicy = false, false
	return cfg
}

// checkDirectory lets a controller check its metadata log before any partition is touched.
func (b *Broker) checkDirectory(directory ids.DirectoryID) error {
	if b.controllerRole == nil {
		return nil
	}
	return b.controllerRole.checkMetadata(directory)
}

// openRemote comes before openStore, whose callbacks use what it creates.
func (b *Broker) openRemote(ctx context.Context) error {
	if b.brokerRole == nil {
		return nil
	}
	return b.brokerRole.openRemote(ctx)
}

func (b *Broker) diskShort() {
	if b.brokerRole != nil {
		b.brokerRole.remote.tasks.Wake()
	}
}

func (b *Broker) logDamaged(tp ids.TopicPartition, cause error) {
	if b.brokerRole != nil {
		b.brokerRole.table.Damaged(tp, cause)
	}
}

// joinQuorum opens the metadata log, takes part in the quorum, and follows what is decided.
func (b *Broker) joinQuorum(ctx context.Context) error {
	b.configure(b.cfg)
	b.metadata = newMetadataLog(b.cfg.NodeID, b.deps.Logger)
	b.metadata.expectedCluster = b.cfg.ExpectedCluster
	if !b.cfg.Lone() {
		if b.cfg.Secret.IsZero() {
			b.deps.Logger.Info("cluster.secret.file is not set, so nodes do not authenticate each other")
		}
		b.nodes = b.newNodes()
		b.onStop(func(context.Context) error { b.nodes.close(); return nil })
		if err := b.findExpectedCluster(ctx); err != nil {
			return err
		}
		if err := b.checkJoin(ctx); err != nil {
			return err
		}
		if b.brokerRole != nil {
			b.brokerRole.startReplication()
		}
	}
	b.startFollowers()
	if err := b.openQuorum(); err != nil {
		return err
	}
	b.createHandlers()
	if b.controllerRole != nil && !b.cfg.Lone() {
		err := b.controllerRole.serveNodes()
		if err == nil {
			err = b.controllerRole.awaitRivals(ctx)
		}
		if err != nil {
			b.quorum.Stop()
			return err
		}
	}
	b.startQuorum()
	return nil
}

// startFollowers starts everything that follows the metadata.
func (b *Broker) startFollowers() {
	b.metadata.followers = followers{configs: b, controller: noController{}, brokers: b.brokersChanged, deleted: b.heartbeatNow, retained: b.noteRetainedChange}
	if b.brokerRole != nil {
		b.brokerRole.startPartitions()
	}
	if b.controllerRole != nil {
		b.controllerRole.startController()
	}
}

// Reconfigure takes over what is set dynamically for this broker, and for all, in img.
func (b *Broker) Reconfigure(img *metadata.Image) {
	b.configure(b.cfg.With(config.Dynamic{
		Broker:         img.Config(metadata.ConfigResource{Type: metadata.ResourceBroker, Name: strconv.Itoa(int(b.cfg.NodeID))}),
		ClusterDefault: b.clusterDefaults(img),
	}))
}

// createHandlers makes what answers requests, of clients and of nodes.
func (b *Broker) createHandlers() {
	deps := handler.Deps{
		Process:         maintenance.Process(b.metadata.incarnation.String()),
		Node:            b.cfg.NodeID,
		Image:           b.metadata.Image,
		PendingImage:    b.metadata.pendingImage.Load,
		Controller:      noController{},
		LocalController: noController{},
		Quorum:          b.quorum,
		Config:          b.current.Load,
		Audit:           b.audit,
		Quotas:          b.quotas,
		Contracts:       b.contracts,
		Logger:          b.deps.Logger,
		LogLevel:        b.deps.LogLevel,
	}
	if b.cfg.DebugBundle() {
		deps.Diagnose = b.newDiagnostics().Collect
	}
	if b.nodes != nil {
		deps.CaughtUp = b.quorum.ReadIndex
		deps.ControllerProcesses = b.nodes.controllerProcesses
	}
	if b.controllerRole != nil {
		b.controllerRole.addHandlerDeps(&deps)
	}
	if b.brokerRole != nil {
		b.brokerRole.addHandlerDeps(&deps)
	} else if b.cfg.Audit.Topic != "" {
		deps.ToLeader = b.newAuditClient().Request
	}
	b.handlers = handler.New(deps)
	if r := b.monitor.registry; r != nil {
		r.WatchAuthorizer(b.handlers.Denials)
	}
	b.onStop(func(context.Context) error { b.handlers.Stop(); return nil })
}

// openFilesMax is how many files logs and connections may have open together. What is left is for everything else: metadata,
// checkpoints, files that are being written anew.
func openFilesMax() int { return vfs.OpenFilesMax() / 16 * 15 }
