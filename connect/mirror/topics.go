package mirror

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/client/kclient"
)

// A topic is a source topic and its copy.
type topic struct {
	name, target string
	id, targetID string // empty on brokers before Kafka 2.8
	// origin and targetOrigin name the two in provenance headers.
	origin, targetOrigin string
	partitions           int32
}

// A listing has the topics of which a task mirrors a partition, by name, or why they are not known.
// Their copies exist and have enough partitions. It is immutable.
type listing struct {
	topics map[string]topic
	err    error
}

// A watcher finds the topics to mirror and prepares their copies. Several tasks may do that for the
// same topic at once.
type watcher struct {
	cfg            *config
	logger         *slog.Logger
	id, count      int
	source, target *kadm.Client // target is nil in a dry run
	latest         atomic.Pointer[listing]
	hurried        chan struct{}

	// These belong to refresh.
	first    map[string]topic             // the first listing
	synced   map[string]map[string]string // by topic, the source's configs at the last sync
	syncedAt time.Time
	unknown  map[string]bool // the configs that were reported as unknown to the target
	expiring map[string]bool // the topics whose copies were reported to have a shorter retention
}

func newWatcher(cfg *config, task *connect.Task, source *kadm.Client) *watcher {
	return &watcher{
		cfg: cfg, logger: task.Logger, id: task.ID, count: task.Count, source: source,
		hurried: make(chan struct{}, 1), unknown: map[string]bool{}, expiring: map[string]bool{},
	}
}

// hurry asks for a refresh within a second.
func (w *watcher) hurry() {
	select {
	case w.hurried <- struct{}{}:
	default:
	}
}

func (w *watcher) run(ctx context.Context) {
	interval := w.cfg.refreshInterval
	if w.cfg.syncConfigs {
		interval = min(interval, w.cfg.configsInterval)
	}
	for kclient.Sleep(ctx, time.Second) {
		select {
		case <-ctx.Done():
			return
		case <-w.hurried:
		case <-time.After(interval - time.Second):
		}
		if w.refresh(ctx).err != nil {
			w.hurry()
		}
	}
}

// refresh makes a listing, and publishes it unless the task is stopping.
func (w *watcher) refresh(ctx context.Context) *listing {
	round, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	l := new(listing)
	l.err = kclient.Retry(round, func(err error) bool { return errors.Is(err, errPending) }, func() (err error) {
		l.topics, err = w.list(round)
		return err
	})
	if l.err == nil && w.first == nil {
		w.first = l.topics
	}
	if l.err == nil && w.target != nil && w.cfg.syncConfigs {
		w.syncConfigs(round, l.topics)
	}
	if ctx.Err() == nil || w.latest.Load() == nil {
		w.latest.Store(l)
	}
	return l
}

var errPending = errors.New("the target's brokers do not list all new topics and partitions yet")

// list returns errPending if it has changed the target.
func (w *watcher) list(ctx context.Context) (map[string]topic, error) {
	source, err := w.source.Metadata(ctx)
	if err != nil {
		return nil, fmt.Errorf("listing the topics of the source cluster: %w", err)
	}
	if w.target == nil {
		return w.choose(source, kadm.Metadata{}, false), nil
	}
	target, err := w.target.Metadata(ctx)
	if err != nil {
		return nil, fmt.Errorf("listing the topics of the target cluster: %w", err)
	}
	ontoItself := sameCluster(source, target)
	if ontoItself && w.cfg.identity {
		return nil, errOntoItself
	}
	topics := w.choose(source, target, ontoItself)
	var pending error
	for _, t := range topics {
		switch copied, exists := target.Topics[t.target]; {
		case !exists:
			err = w.create(ctx, t, len(target.Brokers))
		case len(copied.Partitions) < int(t.partitions):
			err = w.grow(ctx, t)
		default:
			continue
		}
		if pending = errPending; err != nil {
			return nil, err
		}
	}
	return topics, pending
}

func (w *watcher) choose(source, target kadm.Metadata, ontoItself bool) map[string]topic {
	topics := map[string]topic{}
	for name, described := range source.Topics {
		_, known := w.first[name]
		if described.IsInternal || !w.cfg.selects(name, ontoItself) || !w.cfg.refreshTopics && w.first != nil && !known {
			continue
		}
		t := topic{name: name, target: w.cfg.targetName(name), id: formatID(described.ID), partitions: int32(len(described.Partitions))}
		t.targetID = formatID(target.Topics[t.target].ID)
		t.origin, t.targetOrigin = cmp.Or(t.id, source.Cluster), cmp.Or(t.targetID, target.Cluster)
		// Consecutive partitions go to consecutive tasks.
		if (w.id-owner(name, 0, w.count)+w.count)%w.count < int(t.partitions) {
			topics[name] = t
		}
	}
	return topics
}

// formatID returns a topic ID as Kafka's tools print it.
func formatID(id kadm.TopicID) string {
	if id == (kadm.TopicID{}) {
		return ""
	}
	return base64.RawURLEncoding.EncodeToString(id[:])
}

// create creates a copy together with its configs, so that no record and no mirror in the other
// direction ever meets it without them.
func (w *watcher) create(ctx context.Context, t topic, brokers int) error {
	described, err := w.source.DescribeTopicConfigs(ctx, t.name)
	source, missing := described.On(t.name, nil)
	if err = cmp.Or(err, missing, source.Err); err != nil {
		return fmt.Errorf("reading the configs of source topic %q: %w", t.name, err)
	}
	replicas := cmp.Or(w.cfg.replicationFactor, int16(min(3, brokers)))
	// The response to a trial lists the configs that the target knows.
	trial, err := w.target.ValidateCreateTopics(ctx, t.partitions, replicas, nil, t.target)
	created := trial[t.target]
	if err = cmp.Or(err, created.Err); err == nil {
		configs := map[string]*string{}
		for name, value := range w.wanted(w.copyable(source), created.Configs) {
			configs[name] = &value
		}
		created, err = w.target.CreateTopic(ctx, t.partitions, replicas, configs, t.target)
	}
	switch {
	case err == nil:
		w.logger.Info("created a topic to mirror into", "topic", t.target, "partitions", t.partitions)
	case !errors.Is(err, kerr.TopicAlreadyExists):
		return fmt.Errorf("creating target topic %q: %w; see replication.factor, config.properties.exclude and topics.exclude", t.target, explain(err, created.ErrMessage))
	}
	return nil
}

func (w *watcher) grow(ctx context.Context, t topic) error {
	grown, err := w.target.UpdatePartitions(ctx, int(t.partitions), t.target)
	// InvalidPartitions means that another task was first.
	if err = cmp.Or(err, grown[t.target].Err); err != nil && !errors.Is(err, kerr.InvalidPartitions) {
		return fmt.Errorf("adding partitions to target topic %q: %w", t.target, explain(err, grown[t.target].ErrMessage))
	}
	return nil
}

// explain adds a broker's message to its error.
func explain(err error, message string) error {
	if err == nil || message == "" {
		return err
	}
	return fmt.Errorf("%s: %w", message, err)
}
