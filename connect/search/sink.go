package search

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/httpsink"
)

const (
	// bulkBytesMax is the default of the servers' http.max_content_length.
	bulkBytesMax = 100 << 20
	// indexesMax bounds what a task remembers, since a transform can make any number of names.
	indexesMax = 10_000
	// logInterval is how often records that are left out are logged.
	logInterval = 10 * time.Second
)

// sink writes within Put, one bulk request at a time. It holds back only the offsets of its doubts.
type sink struct {
	task      *connect.SinkTask
	cluster   *cluster
	names     *indexNames
	backoff   *httpsink.Backoff
	conflicts prometheus.Counter
	bulkBytes int // shrinks if the server finds requests too large
	indexes   map[string]*indexState

	keyIgnored, schemaIgnored []string // topics
	placeholders              placeholders

	feeds   map[feed]feedState
	toStamp map[feed]bool

	doubts     map[doubt]int64                  // the offset of the first record that each concerns
	next       map[connect.TopicPartition]int64 // after the last record of a Put that has succeeded
	endOffsets func(ctx context.Context, topics []string) map[connect.TopicPartition]int64

	// These outlast a Put that returns a retriable error, so that the next, which has the same records,
	// neither writes nor rejects one of them again.
	prepared  int      // the number of records that have been made into actions or left out
	pending   []action // in the order of the records
	explained []doubt  // those that the records would clear

	leftOut  int
	loggedAt time.Time
}

type indexState struct {
	origin         string // the topic of its first record with a key, before transforms
	mapped, warned bool
}

func newSink(_ context.Context, task *connect.SinkTask) (connect.Sink, error) {
	server, names, err := configure(&task.Connector)
	if err != nil {
		return nil, err
	}
	cfg := task.Config
	server.current = task.ID % len(server.urls)
	s := &sink{
		task: task, cluster: server, names: names, backoff: httpsink.NewBackoff(cfg), indexes: map[string]*indexState{},
		bulkBytes: bulkBytesMax, keyIgnored: cfg.List("topic.key.ignore"), schemaIgnored: cfg.List("topic.schema.ignore"),
		feeds: map[feed]feedState{}, toStamp: map[feed]bool{}, doubts: map[doubt]int64{}, next: map[connect.TopicPartition]int64{},
		conflicts: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "moldau_connect_search_version_conflicts_total",
			Help: "Records that the server ignored because their document has the same or a higher version.",
		}),
	}
	s.endOffsets = s.listEndOffsets
	if s.placeholders, err = newPlaceholders(cfg[placeholderSetting]); err != nil {
		return nil, err
	}
	if limit := cfg.Int64("bulk.size.bytes"); limit >= 0 {
		s.bulkBytes = int(min(limit, bulkBytesMax))
	}
	return s, task.Metrics.Register(s.conflicts)
}

func (s *sink) Put(ctx context.Context, records []connect.Record) error {
	err := s.put(ctx, records)
	if !connect.IsRetriable(err) {
		s.prepared, s.pending, s.explained = 0, nil, nil
	}
	return err
}

func (s *sink) put(ctx context.Context, records []connect.Record) error {
	for ; s.prepared < len(records); s.prepared++ {
		if err := s.prepare(ctx, &records[s.prepared]); err != nil {
			return err
		}
	}
	for len(s.pending) > 0 {
		if err := s.sendBulk(ctx, records); err != nil {
			return err
		}
	}
	s.clearDoubts(records)
	return s.stampIndexes(ctx)
}

var errTombstone = errors.New("it is a tombstone; set behavior.on.null.values to delete or ignore")

// prepare adds r's action to s.pending, unless r is left out.
func (s *sink) prepare(ctx context.Context, r *connect.Record) error {
	cfg := s.task.Config
	keyed := !cfg.Bool("key.ignore") && !slices.Contains(s.keyIgnored, r.Topic)
	if r.Value.Value == nil {
		switch behavior := cfg["behavior.on.null.values"]; {
		case behavior == "fail":
			return s.task.Reject(ctx, r, errTombstone)
		case behavior == "ignore" || !keyed:
			return nil
		}
	}
	if keyed && isTruncate(r.Value.Value) {
		return s.task.Reject(ctx, r, errTruncate)
	}
	index, err := s.names.index(r.Topic)
	if err != nil {
		return s.task.Reject(ctx, r, err)
	}
	a, err := newAction(r, index, keyed, cfg)
	if err != nil {
		return s.reject(ctx, r, err, cfg.Bool("drop.invalid.message"))
	}
	if keyed && !a.delete {
		if err := s.placeholders.check(r, a.document()); err != nil {
			return s.task.Reject(ctx, r, err)
		}
	}
	if !keyed || s.offsetVersions() {
		if err := s.checkFeed(ctx, feed{topic: r.Origin.Topic, index: index}); err != nil {
			return err
		}
	}
	if err := s.prepareIndex(ctx, index, r, keyed); err != nil {
		return err
	}
	a.record = s.prepared
	s.pending = append(s.pending, a)
	s.explained = append(s.explained, doubt{target: a.target, later: r.Origin})
	return nil
}

func (s *sink) prepareIndex(ctx context.Context, index string, r *connect.Record, keyed bool) error {
	state := s.indexes[index]
	if state == nil {
		if len(s.indexes) >= indexesMax {
			clear(s.indexes)
		}
		state = new(indexState)
		s.indexes[index] = state
	}
	switch {
	case !keyed || state.warned:
	case state.origin == "":
		state.origin = r.Origin.Topic
	case state.origin != r.Origin.Topic:
		state.warned = true
		s.task.Logger.Error("a transform routes two topics to one index; a key that they have in common is one document",
			"index", index, "topic", state.origin, "other_topic", r.Origin.Topic)
	}
	value, ok := r.Value.Value.(*connect.Struct)
	if !ok || state.mapped || s.task.Config.Bool("schema.ignore") || slices.Contains(s.schemaIgnored, r.Topic) {
		return nil
	}
	err := s.ensureMapping(ctx, index, value.Schema)
	state.mapped = err == nil
	return err
}

// reject hands a record to the worker. If the config tolerates the fault by a setting of this
// connector, but the worker would not, it leaves the record out itself.
func (s *sink) reject(ctx context.Context, r *connect.Record, cause error, tolerated bool) error {
	if !tolerated || s.task.Config["errors.tolerance"] == "all" {
		return s.task.Reject(ctx, r, cause)
	}
	if s.leftOut++; time.Since(s.loggedAt) > logInterval {
		s.loggedAt = time.Now()
		s.task.Logger.Warn("leaving out a record that failed", "topic", r.Origin.Topic, "partition", r.Origin.Partition,
			"offset", r.Origin.Offset, "err", cause, "failed_so_far", s.leftOut)
	}
	return nil
}

func (s *sink) Close() error {
	s.cluster.client.Close()
	return nil
}
