package contract

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/serde"
)

const (
	// refreshAfter is the age at which a registered id is asked about again, in the background. It is
	// about how long an id still passes after its version has been deleted.
	refreshAfter = time.Minute
	// rejectionTTL is how long an id that is not registered is rejected without asking again.
	rejectionTTL = time.Second
	// retryAfter is the pause after a request that has failed.
	retryAfter     = 500 * time.Millisecond
	requestTimeout = 10 * time.Second
	requestsMax    = 64
	entriesMax     = 100_000
)

// part is the suffix that makes a topic's name a subject.
type part string

const (
	keyPart   part = "-key"
	valuePart part = "-value"
)

// A question is whether a schema is registered for a topic's keys or values.
type question struct {
	topic  string
	part   part
	tag    schema.Tag
	demand schema.Demand
}

func (q question) subject() string { return q.topic + string(q.part) }

// An answer is immutable.
type answer struct {
	reason string        // why records with the id are rejected, or ""
	schema *serde.Schema // if the id is registered and the question demands a valid payload
	// unparsed is why there is no schema although the question demands one. It may quote the schema.
	unparsed error
	guards   []string // the topics on which reading the schema needs Describe; set with schema or unparsed
	at       time.Time
}

// An entry is the state of one question.
type entry struct {
	answer   *answer       // the latest, or nil
	asking   chan struct{} // closed when the request in progress ends; nil without one
	err      error         // of the last request
	failedAt time.Time
}

// A Checker checks batches against a schema registry. It is safe for concurrent use.
type Checker struct {
	registry registry
	logger   *slog.Logger
	ctx      context.Context // of all requests
	cancel   context.CancelFunc
	requests sync.WaitGroup

	mu       sync.RWMutex
	entries  map[question]*entry
	inFlight int
	failing  bool // the last request has failed; changes are logged
}

// registry answers a question, or fails if it cannot tell.
type registry interface {
	ask(context.Context, question) (*answer, error)
}

func newChecker(r registry, logger *slog.Logger) *Checker {
	c := &Checker{registry: r, logger: logger, entries: map[question]*entry{}}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// Stop ends the requests in progress. Later checks fail for ids that are not known.
func (c *Checker) Stop() {
	c.mu.Lock()
	c.cancel()
	c.mu.Unlock()
	c.requests.Wait()
}

// known returns the answer that holds for a request that arrived at now, or nil.
func (c *Checker) known(q question, now time.Time) *answer {
	c.mu.RLock()
	var a *answer
	var stale bool
	if e := c.entries[q]; e != nil && e.answer != nil {
		a = e.answer
		stale = now.Sub(a.at) > refreshAfter && e.asking == nil && now.Sub(e.failedAt) > refreshAfter
	}
	c.mu.RUnlock()
	switch {
	case a == nil, a.reason != "" && now.Sub(a.at) > rejectionTTL:
		return nil
	case stale:
		_, _ = c.start(q) // the old answer holds until there is a new one
	}
	return a
}

// await asks the registry, and returns when each question has an answer.
func (c *Checker) await(ctx context.Context, deadline time.Time, questions []question) error {
	ctx, cancel := context.WithDeadlineCause(ctx, deadline, fmt.Errorf("no response within %v", waitMax))
	defer cancel()
	waits := make([]func(context.Context) error, len(questions))
	for i, q := range questions {
		var err error
		if waits[i], err = c.start(q); err != nil {
			return unavailable(q, err)
		}
	}
	for i, wait := range waits {
		if err := wait(ctx); err != nil {
			return unavailable(questions[i], err)
		}
	}
	return nil
}

// errRequestFailed stands for a cause that is only logged, because it describes the registry and the
// broker's login to it.
var errRequestFailed = errors.New("the request failed; the broker's log has the cause")

func unavailable(q question, cause error) error {
	return fmt.Errorf("cannot ask the schema registry about %s: %w", q.tag, cause)
}

// start makes sure that a request about q is in progress, and returns a function that waits for it.
func (c *Checker) start(q question) (wait func(context.Context) error, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[q]
	switch {
	case e != nil && e.asking != nil:
	case e != nil && time.Since(e.failedAt) < retryAfter:
		return nil, e.err
	case c.ctx.Err() != nil:
		return nil, errors.New("the broker is stopping")
	case c.inFlight == requestsMax:
		return nil, errors.New("too many requests are in progress")
	default:
		if e == nil {
			e = c.addLocked(q)
		}
		e.asking = make(chan struct{})
		c.inFlight++
		c.requests.Go(func() { c.ask(q, e) })
	}
	done := e.asking
	return func(ctx context.Context) error {
		select {
		case <-done:
			c.mu.RLock()
			defer c.mu.RUnlock()
			return e.err
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}, nil
}

// addLocked makes room by forgetting rejections first, so that made-up ids cannot displace real ones.
func (c *Checker) addLocked(q question) *entry {
	if len(c.entries) >= entriesMax {
		maps.DeleteFunc(c.entries, func(_ question, e *entry) bool { return e.asking == nil && (e.answer == nil || e.answer.reason != "") })
		maps.DeleteFunc(c.entries, func(_ question, e *entry) bool { return e.asking == nil && len(c.entries) > entriesMax/10*9 })
	}
	e := &entry{}
	c.entries[q] = e
	return e
}

func (c *Checker) ask(q question, e *entry) {
	ctx, cancel := context.WithTimeout(c.ctx, requestTimeout)
	defer cancel()
	a, err := c.registry.ask(ctx, q)

	c.mu.Lock()
	changed := c.failing != (err != nil) && c.ctx.Err() == nil
	c.failing = err != nil
	if e.err = nil; err != nil {
		e.err, e.failedAt = errRequestFailed, time.Now()
	} else {
		a.at = time.Now()
		e.answer = a
	}
	close(e.asking)
	e.asking = nil
	c.inFlight--
	c.mu.Unlock()

	if changed && err != nil {
		c.logger.Warn("cannot ask the schema registry; topics with a contract accept only known schema ids", "subject", q.subject(), "err", err)
	} else if changed {
		c.logger.Info("the schema registry responds again")
	}
}
