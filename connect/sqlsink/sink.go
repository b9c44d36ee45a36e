package sqlsink

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/debezium"
)

type sink struct {
	catalog // its db is nil while there is no connection
	task    *connect.SinkTask
	offsets *offsets
	used    time.Time // when the connection was last used
	// patience is how long the next call may take. It grows, so that a slow statement ends in time.
	patience time.Duration

	// delivered is the offset after the last Put that succeeded, or the one to resume at.
	delivered map[connect.TopicPartition]int64
	// rejected has the records of the current Put whose dead letters are written, for its retries.
	rejected map[connect.Origin]bool
	// current says that the tables were read during this Put. No record is rejected on older ones.
	current bool
	row     row
	batch   batch

	routes    map[route]*target // those that are admitted
	newRoutes bool              // since the last flush
	feeds     map[feed]bool     // of all tasks; nil until a new route needs them

	inherited   bool            // as in state, for any partition of the connector
	eventTopics map[string]bool // those that are known to have change events
	warned      map[string]bool

	retried                     int // the waiting rows that this round of retries has left waiting
	opened, lastPut, waitLogged time.Time
	waitingRows                 prometheus.Gauge
}

func newSink(_ context.Context, task *connect.SinkTask) (connect.Sink, error) {
	s, err := openSink(task)
	if err != nil {
		return nil, err
	}
	if task.Metrics != nil {
		if err := task.Metrics.Register(s.waitingRows); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func openSink(task *connect.SinkTask) (*sink, error) {
	c, err := loadConfig(&task.Connector)
	if err != nil {
		return nil, err
	}
	s := &sink{
		catalog:     catalog{config: c, logger: task.Logger, tables: map[destination]*table{}},
		task:        task,
		offsets:     newOffsets(c, task.Name),
		patience:    c.CallTimeout,
		rejected:    map[connect.Origin]bool{},
		batch:       batch{encoder: encoder{c.zone}},
		routes:      map[route]*target{},
		eventTopics: map[string]bool{},
		warned:      map[string]bool{},
		opened:      time.Now(),
		lastPut:     time.Now(),
		waitingRows: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "moldau_connect_sql_waiting_rows",
			Help: "Rows of a copy that are not written yet, because they conflict with another row.",
		}),
	}
	s.beforeCreate = s.checkNew
	return s, nil
}

// connected runs f with a connection, which it drops if f fails or takes too long.
func (s *sink) connected(ctx context.Context, f func(context.Context) error) (err error) {
	if time.Since(s.used) > abandonTimeout/2 { // MySQL's timeout also ends idle connections
		s.disconnect()
	}
	if s.db == nil {
		if s.db, err = s.open(ctx); err != nil {
			return err
		}
	}
	limited, cancel := context.WithTimeout(ctx, s.patience)
	defer cancel()
	err = f(limited)
	s.used = time.Now()
	if err == nil {
		s.patience = s.CallTimeout
		return nil
	}
	s.disconnect()
	if connect.IsRetriable(err) && limited.Err() != nil && ctx.Err() == nil {
		err = fmt.Errorf("the database at %s, port %d has not finished within %s, and gets twice as long next: %w", s.Host, s.Port, s.patience, err)
		s.patience *= 2
	}
	return err
}

func (s *sink) disconnect() {
	if s.db != nil {
		s.db.close()
		s.db = nil
	}
	clear(s.tables)
}

func (s *sink) transaction(ctx context.Context, f func() error) error {
	if _, err := s.db.exec(ctx, "BEGIN"); err != nil {
		return err
	}
	err := f()
	if err == nil {
		_, err = s.db.exec(ctx, "COMMIT")
	}
	if isRejection(err) || outdated(err) { // after other errors, the connection is dropped
		if _, err := s.db.exec(ctx, "ROLLBACK"); err != nil {
			return err
		}
	}
	return err
}

// outdated reports whether a transaction was given up only because the task's knowledge was old.
func outdated(err error) bool {
	return errors.Is(err, errAhead) || errors.Is(err, errTruncated) || errors.Is(err, errAltered)
}

// commit runs a transaction in which f stores the states that it returns.
func (s *sink) commit(ctx context.Context, f func() (states, error)) error {
	var next states
	err := s.transaction(ctx, func() (err error) {
		next, err = f()
		return err
	})
	if err == nil {
		maps.Copy(s.offsets.stored, next)
	}
	return err
}

func (s *sink) Put(ctx context.Context, records []connect.Record) error {
	for i := range records {
		if at := &records[i].Origin; at.Offset < s.delivered[at.TopicPartition] {
			return fmt.Errorf("topic %q, partition %d is at offset %d, but table %s has %d; if the topic was recreated, %s",
				at.Topic, at.Partition, at.Offset, s.offsets.table, s.delivered[at.TopicPartition], resetAdvice)
		}
	}
	err := s.converge(ctx, func(ctx context.Context) error { return s.put(ctx, records) })
	if err != nil {
		return err
	}
	for i := range records {
		if at := &records[i].Origin; i == len(records)-1 || records[i+1].Origin.TopicPartition != at.TopicPartition {
			s.delivered[at.TopicPartition] = at.Offset + 1
		}
	}
	clear(s.rejected)
	s.lastPut = time.Now()
	return nil
}

// converge runs f with a connection, and again whenever it is outdated.
func (s *sink) converge(ctx context.Context, f func(context.Context) error) error {
	return s.connected(ctx, func(ctx context.Context) error {
		for {
			err := f(ctx)
			if !outdated(err) {
				return err
			}
			clear(s.tables)
			if err := s.catchUp(ctx); err != nil && !outdated(err) {
				return err
			}
		}
	})
}

// put writes the records that are not written yet. If one fails the task, it writes those before it.
func (s *sink) put(ctx context.Context, records []connect.Record) error {
	s.batch.reset()
	s.current = len(s.tables) == 0
	if err := s.truncateFirst(ctx, records); err != nil {
		return err
	}
	if err := s.stream(ctx, records); err != nil {
		return err
	}
	for i := range records {
		r := &records[i]
		if s.written(r) {
			continue
		}
		if s.rejected[r.Origin] {
			s.batch.skip(r, debezium.PositionOf(r.Value.Value))
			continue
		}
		err := s.plan(ctx, r)
		if err != nil && !isRejection(err) {
			return err
		}
		if err != nil {
			if failure := s.reject(ctx, r, err); failure != nil {
				if err := s.write(ctx, s.batch.changes); err != nil {
					return err
				}
				return failure
			}
			s.batch.skip(r, debezium.PositionOf(r.Value.Value))
		}
	}
	return s.write(ctx, s.batch.changes)
}

func (s *sink) written(r *connect.Record) bool {
	return r.Origin.Offset < s.offsets.stored[r.Origin.TopicPartition].Offset
}

// plan adds a record to the batch.
func (s *sink) plan(ctx context.Context, r *connect.Record) error {
	if err := s.read(r, &s.row); err != nil {
		return err
	}
	superseded, err := s.superseded(r)
	if err != nil {
		return err
	}
	if superseded || s.row.op == opNone {
		s.batch.skip(r, s.row.position)
		return nil
	}
	err = s.add(ctx, r)
	if isRejection(err) && !s.current {
		clear(s.tables)
		s.current = true
		return s.plan(ctx, r)
	}
	return err
}

// add adds the record in s.row to the batch.
func (s *sink) add(ctx context.Context, r *connect.Record) (err error) {
	c := change{record: r}
	if s.row.op != opDelete {
		if c.target, err = s.admit(ctx, r); err != nil {
			return err
		}
	}
	if c.table, err = s.tableOf(ctx, s.destination(r), &s.row); err != nil {
		return err
	}
	if c.table == nil {
		s.batch.skip(r, s.row.position)
		return nil
	}
	if c.role, err = s.roleFor(ctx, c.table, s.copies(r)); err != nil {
		return err
	}
	return s.batch.add(c, &s.row)
}

func (s *sink) reject(ctx context.Context, r *connect.Record, cause error) error {
	err := s.task.Reject(ctx, r, cause)
	s.rejected[r.Origin] = err == nil
	return err
}

// Flush forgets the tables, so that changes to their columns are noticed, and does the work that no
// record of this task brings about.
func (s *sink) Flush(ctx context.Context) (err error) {
	for _, t := range s.tables {
		if t.missedUpdate {
			s.logOnce(ctx, slog.LevelError, "an update has found no row in table "+t.quoted+", and its record is left out; set insert.mode=upsert to insert such rows")
		}
	}
	clear(s.tables)
	if s.newRoutes || len(s.orderedTopics()) > 0 || len(s.waitingPlaces()) > 0 {
		err = s.converge(ctx, s.flush)
	}
	s.waitingRows.Set(float64(len(s.waitingPlaces())))
	return err
}

func (s *sink) flush(ctx context.Context) error {
	if s.newRoutes {
		if err := s.recheckFeeds(ctx); err != nil {
			return err
		}
	}
	if err := s.catchUp(ctx); err != nil {
		return err
	}
	return s.retryWaiting(ctx)
}

func (s *sink) logOnce(ctx context.Context, level slog.Level, text string) {
	if !s.warned[text] {
		s.warned[text] = true
		s.logger.Log(ctx, level, text)
	}
}

func (s *sink) Close() error {
	s.disconnect()
	if s.task.Metrics != nil {
		s.task.Metrics.Unregister(s.waitingRows)
	}
	return nil
}
