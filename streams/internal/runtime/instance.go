package runtime

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	goruntime "runtime"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/streams/internal/cluster"
	"github.com/moldau/moldau/streams/internal/disk"
	"github.com/moldau/moldau/streams/internal/fetch"
	"github.com/moldau/moldau/streams/internal/resident"
	"github.com/moldau/moldau/streams/internal/restore"
	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
)

// Config has the checked options of an application. Package streams documents them.
type Config struct {
	App            string
	Topology       *topology.Topology
	Client         []kgo.Opt
	StateDir       string
	ExactlyOnce    bool
	CommitInterval time.Duration
	SessionTimeout time.Duration
	IdleTimeout    time.Duration
	StuckAfter     time.Duration
	MemoryBytes    int64
	Standbys       int
	Replicas       int16
	Advertise      string
	Accepted       []string
	Rack           string
	Logger         *slog.Logger

	OnPhase   func(from, to Phase)
	OnRestore func(restore.Progress)

	// TableView says that Topology is one global table, which the instance follows without a group
	// or internal topics. Then StateDir may be empty.
	TableView bool
	// TransactionTimeout is the one in Client.
	TransactionTimeout time.Duration
}

// minRecordBytes is enough for a changelog record of the largest size.
const minRecordBytes = state.MaxEntryBytes + 1<<20

func (in *Instance) newFetcher(client *kgo.Client, bufferBytes int64) *fetch.Fetcher {
	return fetch.New(fetch.Config{
		Client:      client,
		BufferBytes: bufferBytes,
		RecordBytes: max(in.cfg.MemoryBytes/8, minRecordBytes),
		Rack:        in.cfg.Rack,
		Logger:      in.log,
	})
}

// Instance is one instance of an application. It is safe for concurrent use.
type Instance struct {
	// Counters and Metrics count from the start of the instance.
	Counters task.Counters
	Metrics  Metrics
	Waits    cluster.Waits
	Gaps     Gaps
	Meters   Meters

	cfg    Config
	log    *slog.Logger
	budget *state.Budget
	ran    atomic.Bool
	db     atomic.Pointer[disk.DB]
	view   atomic.Pointer[view]
	loops  topology.LoopWarnings

	listeners    listeners
	pauseWanted  atomic.Bool
	pauseChanged chan struct{}

	// These are set by Run.
	id      string
	started time.Time
	local   *restore.Local
}

// Metrics counts what the runtime does.
type Metrics struct {
	Commits     atomic.Int64
	CommitNanos atomic.Int64 // for which commits have held up processing
	Recoveries  atomic.Int64 // rollbacks to the last commit
	Rebalances  atomic.Int64
	Restored    atomic.Int64 // changelog records
}

// New returns an instance. It does no I/O.
func New(cfg Config) *Instance {
	in := &Instance{cfg: cfg, log: cfg.Logger.With("app", cfg.App), budget: state.NewBudget(cfg.share(cacheShare))}
	in.Meters = newMeters(cfg.App)
	in.listeners.log = in.log
	in.pauseChanged = make(chan struct{}, 1)
	in.view.Store(&view{phase: Stopped})
	return in
}

// CacheBytes returns the memory that the stores' caches use.
func (in *Instance) CacheBytes() int64 { return in.budget.Used() + 2*in.budget.Reserved() }

// ErrRunBefore is the error of a second call of Run.
var ErrRunBefore = errors.New("the application or view has been run before; make a new one")

// Run runs the instance until ctx ends or it fails for good.
func (in *Instance) Run(ctx context.Context) (err error) {
	if in.ran.Swap(true) {
		return ErrRunBefore
	}
	if in.cfg.StateDir == "" {
		return in.runInMemory(ctx)
	}
	db, err := disk.Open(in.cfg.StateDir, disk.Config{MemoryBytes: in.cfg.share(diskShare), Logger: in.log})
	if err != nil {
		return err
	}
	in.db.Store(db)
	defer goruntime.KeepAlive(in.cfg.ballast())
	defer in.listeners.drain()
	defer func() {
		in.setView(&view{phase: Stopped})
		if closeErr := in.local.Close(); closeErr != nil {
			in.log.Warn("cannot close the state directory; the next start reads more of the changelogs", "err", closeErr)
		}
	}()
	in.id, in.started, in.local = db.InstanceID(), time.Now(), restore.NewLocal(db, resident.NewPool(in.budget, in.cfg.share(residentShare)))
	in.log.Info("starting", "instance", in.id, "state_dir", in.cfg.StateDir, "exactly_once", in.cfg.ExactlyOnce)
	return in.runSessions(in.Waits.Attach(ctx))
}

// wipeInterval is the least time between two wipes. A disk that damages state more often is broken.
const wipeInterval = 5 * time.Second

func (in *Instance) runSessions(ctx context.Context) error {
	var wiped time.Time
	for ctx.Err() == nil {
		in.setView(&view{phase: Starting})
		err := in.runSession(ctx)
		if stale, ok := errors.AsType[*staleGlobalError](err); ok {
			in.log.Warn("rebuilding a global table from its topic", "store", stale.store, "reason", stale.reason)
			err = cluster.Fatal(in.local.Drop(disk.Partition{Store: stale.store}))
		}
		switch {
		case errors.Is(err, disk.ErrDamaged):
			in.log.Warn("the state directory is damaged; rebuilding it from the changelogs", "state_dir", in.cfg.StateDir, "err", err)
			if cluster.Sleep(ctx, time.Until(wiped.Add(wipeInterval))) != nil {
				return nil
			}
			if err := in.local.Wipe(); err != nil {
				return fmt.Errorf("emptying the damaged state directory: %w", err)
			}
			wiped = time.Now()
		case cluster.Permanent(err):
			return err
		case err != nil && ctx.Err() == nil:
			in.log.Info("restarting all tasks", "reason", err)
		}
	}
	return nil
}

// transactionalID returns the transactional ID of an instance of the application.
func (in *Instance) transactionalID(instance string) string { return in.cfg.App + "-" + instance }
