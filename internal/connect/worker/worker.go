package worker

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/client/topiclog"
	"github.com/moldau/moldau/internal/connect/group"
	"github.com/moldau/moldau/internal/connect/store"
)

// farewellTimeout bounds each of the last report and leaving the group.
const farewellTimeout = 3 * time.Second

// A Worker is a running worker. Its methods are safe for concurrent use.
type Worker struct {
	*Environment
	ID        string // HOST:PORT, for statuses
	ClusterID string // of Kafka

	admin     *kgo.Client
	configs   *store.Configs
	statuses  *store.Statuses
	offsets   *store.Offsets
	member    *group.Member
	snapshots snapshotInbox
	comparing chan struct{} // holds a token while Compare runs

	storage map[string]connect.TopicInfo // the worker's topics when it opened them
	risks   atomic.Pointer[[]string]     // see storageRisks

	// These hold a token when the supervisor or the reporter has something to look at.
	supervise, report chan struct{}
	closers           []func() // called last to first

	mu         sync.Mutex
	assignment group.Assignment
	claimed    []store.ID // at the last join
	units      map[store.ID]*unit
	used       map[store.TopicUse]int // topics that tasks have used and that are not reported yet
}

// Open connects to the brokers, for which it waits as long as ctx allows, creates the worker's topics
// if they are missing, and reads the configs. The caller must then call Run.
func Open(ctx context.Context, env *Environment, id string) (*Worker, error) {
	w := &Worker{
		Environment: env, ID: id, supervise: make(chan struct{}, 1), report: make(chan struct{}, 1),
		units: map[store.ID]*unit{}, used: map[store.TopicUse]int{}, comparing: make(chan struct{}, 1),
	}
	w.snapshots.answered = func() { signal(w.report) }
	w.snapshots.expected = map[string]chan<- store.SnapshotAnswer{}
	if len(env.unused) > 0 {
		w.logger.Info("some settings have no effect", "settings", strings.Join(env.unused, ","))
	}
	for _, step := range []func(context.Context) error{w.connect, w.openStores, w.identifyStorage, w.warnOfLostConfigs, w.newMember} {
		if err := step(ctx); err != nil {
			w.close()
			return nil, err
		}
	}
	return w, nil
}

func (w *Worker) newClient(role string) (*kgo.Client, error) {
	client, err := kgo.NewClient(append(w.client, kgo.ClientID(w.Worker["group.id"]+"-"+role))...)
	if err != nil {
		return nil, fmt.Errorf("bootstrap.servers: %w", err)
	}
	w.closers = append(w.closers, client.Close)
	return client, nil
}

func (w *Worker) connect(ctx context.Context) (err error) {
	if w.admin, err = w.newClient("admin"); err != nil {
		return err
	}
	var warned time.Time
	return kclient.Retry(ctx, kclient.Transient, func() error {
		attempt, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		cluster, err := kadm.NewClient(w.admin).BrokerMetadata(attempt)
		if w.ClusterID = cluster.Cluster; err != nil && ctx.Err() == nil && time.Since(warned) > 30*time.Second {
			warned = time.Now()
			w.logger.Warn("cannot reach a broker; retrying. Check bootstrap.servers", "bootstrap.servers", w.Worker["bootstrap.servers"], "err", err)
		}
		return err
	})
}

func (w *Worker) openStores(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() (err error) {
		t := w.storageTopic("config")
		t.Partitions = 1
		w.configs, err = store.OpenConfigs(ctx, t, "connect-cluster-"+w.Worker["group.id"], store.ConfigEvents{
			Changed: func() { signal(w.supervise) }, Restart: w.restartUnits, Snapshot: w.snapshots.receive,
			LoggerLevel: func(name, level string) { _, _ = w.Loggers.Set(name, level) },
		})
		return err
	})
	g.Go(func() error {
		statuses, err := store.OpenStatuses(ctx, w.storageTopic("status"))
		if err == nil {
			w.statuses = statuses
		}
		return err
	})
	g.Go(func() error {
		offsets, err := store.OpenOffsets(ctx, w.storageTopic("offset"))
		if err == nil {
			w.offsets = offsets
		}
		return err
	})
	err := g.Wait()
	if w.offsets != nil {
		w.closers = append(w.closers, w.offsets.Close)
	}
	if w.configs != nil {
		w.closers = append(w.closers, w.configs.Close)
	}
	if w.statuses != nil {
		w.closers = append(w.closers, w.statuses.Close)
	}
	return err
}

// storageTopic returns the config, offset or status topic.
func (w *Worker) storageTopic(kind string) topiclog.Topic {
	cfg := w.Worker.Under(kind + ".storage.")
	t := topiclog.Topic{Name: cfg["topic"], Logger: w.logger, Client: append(w.client, kgo.ClientID(w.Worker["group.id"]+"-"+kind))}
	t.Partitions, t.ReplicationFactor = int32(cfg.Int("partitions")), int16(cfg.Int("replication.factor"))
	for _, name := range []string{"topic", "partitions", "replication.factor", "file.filename"} {
		delete(cfg, name)
	}
	t.Configs = cfg
	return t
}

func (w *Worker) newMember(context.Context) error {
	client, err := w.newClient("member")
	if err != nil {
		return err
	}
	w.member = group.NewMember(group.Config{
		Client: client, Group: w.Worker["group.id"], SessionTimeout: w.Worker.Millis("session.timeout.ms"), Logger: w.logger,
		Tasks: w.latestTasks, Held: w.claim, Assigned: w.assign,
	})
	return nil
}

// Run runs tasks until ctx ends, the worker is rejected by its group, or one of its topics is deleted.
// It then stops them, hands them to the other workers, and closes the worker.
func (w *Worker) Run(ctx context.Context) error {
	defer w.close()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	// The worker stays a member until its tasks have stopped, so that nobody starts them earlier.
	staying, leave := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	var rejected, lost error
	running.Go(func() {
		rejected = w.member.Run(staying)
		stop()
	})
	running.Go(func() {
		lost = w.watchStorage(ctx)
		stop()
	})
	r := &reporter{w: w, written: map[store.ID]writtenStatus{}}
	running.Go(func() { r.run(staying) })
	running.Go(func() { w.fenceIdleSources(ctx) })

	w.runSupervisor(ctx)
	leave()
	running.Wait()
	for _, last := range []func(context.Context) error{r.write, w.member.Leave} {
		farewell, cancel := context.WithTimeout(context.WithoutCancel(ctx), farewellTimeout)
		if err := last(farewell); err != nil && rejected == nil && lost == nil {
			w.logger.Warn("cannot hand over the tasks; they move when this worker's session expires", "err", err)
		}
		cancel()
	}
	return errors.Join(rejected, lost)
}

func (w *Worker) close() {
	for i := len(w.closers) - 1; i >= 0; i-- {
		w.closers[i]()
	}
}

// Health returns an error if the worker cannot read its config topic, or its topics are at risk.
func (w *Worker) Health(ctx context.Context) error {
	if risks := w.storageRisks(); len(risks) > 0 {
		return errors.New(strings.Join(risks, "\n"))
	}
	return w.configs.Sync(ctx)
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
