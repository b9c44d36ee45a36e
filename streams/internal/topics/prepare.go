package topics

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
)

// Config says what to prepare.
type Config struct {
	App      string // also the ID of its consumer group
	Topology *topology.Topology
	Replicas int16 // of new internal topics; 0 means as many as the user's topics have
	Logger   *slog.Logger
}

// Layout is the topology as it lies on the brokers.
type Layout struct {
	Partitions *topology.Partitions
	// Topics has every topic that tasks read or write, changelogs too, by its name on the brokers.
	Topics map[string]Topic
}

// Topic is a topic that exists.
type Topic struct {
	task.TopicInfo
	ID [16]byte
}

const (
	// retryFor is how long Prepare retries before it returns an error that is not permanent.
	retryFor = 15 * time.Second
	// missingFor is how long a user's topic may be unknown if the controller cannot be asked.
	missingFor = 5 * time.Second
	// autoCreateFor is how long the brokers get to create an output.
	autoCreateFor = 2 * time.Second
	minBackoff    = 10 * time.Millisecond
	maxBackoff    = 500 * time.Millisecond
)

// Prepare checks the user's topics, creates or checks the internal ones, warns if the topology does
// not fit the stored state, and updates the manifest. It only sends requests through client, which
// may be a consumer or a transactional producer.
func Prepare(ctx context.Context, client *kgo.Client, cfg Config) (*Layout, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	p := &preparer{Config: cfg, client: client, admin: kadm.NewClient(client), start: time.Now(), warned: map[string]bool{}}
	for backoff := minBackoff; ; backoff = min(2*backoff, maxBackoff) {
		layout, err := p.attempt(ctx)
		if err == nil || Permanent(err) || ctx.Err() != nil || time.Since(p.start) > retryFor {
			return layout, err
		}
		cfg.Logger.Debug("topics are not ready; retrying", "error", err)
		select {
		case <-time.After(backoff):
		case <-ctx.Done():
			return nil, fmt.Errorf("%w; before that: %v", ctx.Err(), err)
		}
	}
}

// Permanent reports whether calling Prepare again cannot help until somebody changes the topology
// or the cluster.
func Permanent(err error) bool {
	if _, ok := errors.AsType[permanentError](err); ok {
		return true
	}
	code, ok := errors.AsType[*kerr.Error](err)
	return ok && !code.Retriable && code != kerr.UnknownServerError && code != kerr.BrokerNotAvailable
}

type permanentError struct{ error }

func (e permanentError) Unwrap() error { return e.error }

func permanentf(format string, args ...any) error { return permanentError{fmt.Errorf(format, args...)} }

type preparer struct {
	Config
	client      *kgo.Client
	admin       *kadm.Client
	start       time.Time
	warned      map[string]bool
	autoCreated time.Time // when the brokers were asked to create the missing outputs
}

func (p *preparer) attempt(ctx context.Context) (*Layout, error) {
	external := externalTopics(p.Topology)
	found, err := p.describe(ctx, namesOf(external))
	if err != nil {
		return nil, err
	}
	if err := p.checkExternal(ctx, external, found); err != nil {
		return nil, err
	}
	p.Replicas = cmp.Or(p.Replicas, replicasLike(found))
	partitions, err := p.Topology.Resolve(func(topic string) int32 { return found[topic].partitions })
	if err != nil {
		return nil, permanentError{err}
	}
	internal := internalTopics(p.App, p.Topology, partitions)
	for _, t := range internal {
		if _, ok := found[t.name]; ok {
			return nil, permanentf("%s needs the internal topic %q, which the topology also uses as an ordinary topic; rename one of them", t.user, t.name)
		}
	}
	if err := p.prepareInternal(ctx, internal); err != nil {
		return nil, err
	}
	topics, err := p.inspect(ctx, slices.Concat(external, internal))
	if err != nil {
		return nil, err
	}
	return &Layout{Partitions: partitions, Topics: topics}, nil
}

// replicasLike returns the replication factor that makes state as durable as the user's topics, or
// 0 for the brokers' default if none of them is replicated.
func replicasLike(topics map[string]metadata) (replicas int16) {
	for _, t := range topics {
		if t.replicas > 1 {
			replicas = max(replicas, t.replicas)
		}
	}
	return replicas
}

// checkExternal tells a missing topic from one that is so new that the broker has not heard of it.
// Only the controller knows, and the way to ask it is to validate the topic's creation.
func (p *preparer) checkExternal(ctx context.Context, external []need, found map[string]metadata) error {
	missing := slices.DeleteFunc(slices.Clone(external), func(t need) bool { return found[t.name].partitions > 0 })
	if len(missing) == 0 {
		return nil
	}
	// A missing source is a mistake. Outputs are created if the brokers allow it, as for any producer.
	if !slices.ContainsFunc(missing, func(t need) bool { return t.read }) {
		if p.autoCreated.IsZero() {
			p.autoCreated = time.Now()
		}
		// Kafka creates them after it has answered that they are unknown.
		if err := p.autoCreate(ctx, namesOf(missing)); err != nil || time.Since(p.autoCreated) < autoCreateFor {
			return cmp.Or(err, fmt.Errorf("topic %q does not exist yet", missing[0].name))
		}
	}
	validated, err := p.admin.ValidateCreateTopics(ctx, 1, 1, nil, namesOf(missing)...)
	var errs []error
	for _, t := range missing {
		refusal := cmp.Or(err, validated[t.name].Err)
		if errors.Is(refusal, kerr.TopicAlreadyExists) || refusal != nil && time.Since(p.start) < missingFor {
			return fmt.Errorf("topic %q is not yet known to all brokers", t.name)
		}
		errs = append(errs, fmt.Errorf("topic %q of %s does not exist; create it, for example with `moldau topic create %s`", t.name, t.user, t.name))
	}
	return permanentError{errors.Join(errs...)}
}

// prepareInternal changes nothing but the manifest's topic until all checks have passed.
func (p *preparer) prepareInternal(ctx context.Context, internal []need) error {
	// Topics are looked at before the manifest is read. A topic that another instance has created
	// or written by then is claimed in what is read.
	found, err := p.describe(ctx, namesOf(internal))
	if err != nil {
		return err
	}
	m, err := p.openManifest(ctx)
	if err != nil {
		return err
	}
	if err := p.checkRivals(ctx, internal); err != nil {
		return err
	}
	if err := p.checkUnclaimed(ctx, internal, found, m); err != nil {
		return err
	}
	existing := slices.DeleteFunc(slices.Clone(internal), func(t need) bool { return found[t.name].partitions == 0 })
	if _, err := p.inspect(ctx, existing); err != nil {
		return err
	}
	if err := p.compare(ctx, m, internal); err != nil {
		return err
	}
	if changes := m.changes(p.Topology, internal); len(changes) > 0 {
		if err := p.appendToManifest(ctx, m.topic, changes); err != nil {
			return err
		}
		// Of two applications that claim a topic at once, at least one sees the other now.
		if err := p.checkRivals(ctx, internal); err != nil {
			return err
		}
	}
	return p.create(ctx, slices.DeleteFunc(slices.Clone(internal), func(t need) bool { return found[t.name].partitions > 0 }))
}

// warn logs a warning once, however often an attempt is repeated.
func (p *preparer) warn(message string, args ...any) {
	if key := fmt.Sprint(message, args); !p.warned[key] {
		p.warned[key] = true
		p.Logger.Warn(message, args...)
	}
}

func (p *preparer) resetAdvice() string {
	return fmt.Sprintf("stop all instances and run `moldau streams reset %s`, which discards the state and reads the input again", p.App)
}
