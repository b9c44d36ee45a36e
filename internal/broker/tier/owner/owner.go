package owner

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

const (
	// pollMax bounds how long a change of the metadata goes unnoticed. A poll makes no request.
	pollMax = time.Second
	// intervalMax bounds the time between two looks, of which the other waits are multiples.
	intervalMax = time.Minute
	// lookTimeout bounds one look, and controllerTimeout each of its waits for the controller.
	lookTimeout       = 30 * time.Second
	controllerTimeout = 5 * time.Second
	// A look counts for freshIntervals intervals and freshSlack, which allows for slow requests.
	freshIntervals = 3
	freshSlack     = 5 * time.Second
)

var (
	// ErrNotOurs marks a problem that lasts until an operator settles it: the bucket has another
	// owner, or none.
	ErrNotOurs = errors.New("nothing is uploaded or deleted")
	// ErrUnchecked marks the time until the first look, and from a claim until the next one.
	ErrUnchecked = errors.New("this broker has not checked the owner of the bucket yet")
)

// Controller commits the owner's changes. A controller.RemoteClient is one.
type Controller interface {
	CommitOwner(ctx context.Context, previous int64, owner metadata.RemoteOwner) error
	ForgetTopic(ctx context.Context, id ids.TopicID) error
}

// Config is what an Owner works with.
type Config struct {
	Node   ids.NodeID
	Bucket *bucket.Bucket
	URL    string // of the bucket, for messages
	// Image returns this broker's metadata without blocking.
	Image func() *metadata.Image
	// CatchUp returns once Image has everything that was committed before the call.
	CatchUp    func(context.Context) error
	Controller Controller
	// Interval is the time between two looks, and Grace that between the janitor's two passes.
	Interval, Grace time.Duration
	// OnChange, if not nil, is called after a look that has changed the result of Check,
	// MayDelete or MayDeleteLocal, or has found a new claim. It must not block.
	OnChange func()
	Logger   *slog.Logger
}

// An Owner knows whether the bucket is the cluster's, and keeps it so. It is safe for concurrent use.
type Owner struct {
	config   Config
	interval time.Duration // Interval, up to intervalMax
	cancel   context.CancelFunc
	running  sync.WaitGroup
	// startEpoch is that of the claim in the metadata at Start.
	startEpoch int64

	turn    chan struct{} // a lock that a context can give up on; full while it is held
	looks   atomic.Int64  // begun so far; written under turn
	renewal renewalState  // guarded by turn

	mu struct {
		sync.Mutex
		verdict
		cleanup error   // why the janitor's last pass failed
		strays  []stray // of the last survey; never modified
	}
}

// verdict is the outcome of the looks so far.
type verdict struct {
	problem error     // of the last look
	at      time.Time // when that began
	// verified is the claim that the bucket was last found to have, or to be one renewal behind. It is
	// zero after a look has found something else.
	verified metadata.RemoteOwner
	// written is the epoch of the newest owner object that was found to be ours.
	written int64
	// established is set if that object is of this process's lifetime, and cannot be contested.
	established bool
	// unrenewed is why the last look that found the bucket ours could not write a renewal, or nil.
	unrenewed error
}

// New returns an Owner that has not looked yet.
func New(config Config) *Owner {
	o := &Owner{config: config, interval: min(config.Interval, intervalMax), turn: make(chan struct{}, 1)}
	o.mu.problem = ErrUnchecked
	return o
}

// Start starts the goroutines. The metadata must have caught up. It does not wait for the bucket.
func (o *Owner) Start() {
	ctx, cancel := context.WithCancel(context.Background())
	o.cancel = cancel
	o.startEpoch = o.config.Image().RemoteOwner().Epoch
	o.running.Go(func() { o.watch(ctx) })
	o.running.Go(func() { newJanitor(o).run(ctx) })
}

// Stop ends what Start has started, and waits for it.
func (o *Owner) Stop() {
	o.cancel()
	o.running.Wait()
}

// Check returns nil if the last look is recent and found the bucket to be the cluster's. Nothing in
// the bucket may be written or deleted otherwise.
func (o *Owner) Check() error {
	v := o.verdict()
	switch age := time.Since(v.at); {
	case v.problem != nil:
		return v.problem
	case o.claimedSince(v.verified):
		return ErrUnchecked
	case age > freshIntervals*o.interval+freshSlack:
		return fmt.Errorf("the owner of bucket %s was last checked %v ago; check that the bucket responds", o.config.URL, age.Round(time.Second))
	}
	return nil
}

// MayDelete reports whether objects may be deleted. Beyond Check, that takes the proof that this is no
// copy of a cluster which runs or has just restarted.
func (o *Owner) MayDelete() bool { return o.verdict().established && o.Check() == nil }

// MayDeleteLocal reports whether local copies of uploaded records may be deleted: this process has
// found the bucket to be the cluster's, and has seen nothing to the contrary since. It stays true
// while the bucket is unreachable.
func (o *Owner) MayDeleteLocal() bool {
	verified := o.verdict().verified
	return verified.Epoch > 0 && !o.claimedSince(verified)
}

// CleanupProblem returns why this broker cannot renew the claim or remove deleted topics, or nil.
func (o *Owner) CleanupProblem() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.mu.unrenewed != nil && o.mu.established:
		return fmt.Errorf("cannot renew the claim on bucket %s: %w", o.config.URL, o.mu.unrenewed)
	case o.mu.unrenewed != nil:
		return fmt.Errorf("cannot renew the claim on bucket %s, which all deletions wait for after a restart: %w; "+
			"check the broker's permissions, and if the bucket is full, enlarge it", o.config.URL, o.mu.unrenewed)
	}
	return o.mu.cleanup
}

// Recheck looks at the bucket now, and returns the result of Check. Concurrent calls share a look.
func (o *Owner) Recheck(ctx context.Context) error {
	begun := o.looks.Load()
	if err := o.takeTurn(ctx); err != nil {
		return err
	}
	defer o.endTurn()
	if o.looks.Load() <= begun {
		o.lookLocked(ctx)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return o.Check()
}

func (o *Owner) verdict() verdict {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.mu.verdict
}

// claimedSince reports whether the metadata has a newer claim. Another broker may have made it in
// another bucket.
func (o *Owner) claimedSince(verified metadata.RemoteOwner) bool {
	now := o.config.Image().RemoteOwner()
	return now.Claimed > verified.Claimed || now.Epoch > verified.Epoch && now.Previous.IsZero()
}

func (o *Owner) takeTurn(ctx context.Context) error {
	select {
	case o.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (o *Owner) endTurn() { <-o.turn }

// watch looks every interval, and when the metadata has another owner or level. After a failure that may
// pass, it looks sooner.
func (o *Owner) watch(ctx context.Context) {
	poll := min(o.interval, pollMax)
	ticker := time.NewTicker(poll)
	defer ticker.Stop()
	var seen metadata.RemoteOwner
	var due time.Time
	var hadTiering bool
	for retry := poll; ctx.Err() == nil; {
		img := o.config.Image()
		if img.RemoteOwner() != seen || img.HasTiering() != hadTiering || !time.Now().Before(due) {
			seen = img.RemoteOwner()
			hadTiering = img.HasTiering()
			// Half a poll early, so that jitter does not cost a whole one.
			due = time.Now().Add(-poll / 2)
			if err := o.Recheck(ctx); err == nil || errors.Is(err, ErrNotOurs) {
				due = due.Add(o.interval)
				retry = poll
			} else {
				due = due.Add(retry)
				retry = min(2*retry, o.interval)
			}
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
}

// publish records the outcome of a look, and reports what has changed.
func (o *Owner) publish(next verdict) {
	worked := o.Check() == nil
	o.mu.Lock()
	before := o.mu.verdict
	o.mu.verdict = next
	o.mu.Unlock()
	logger := o.config.Logger
	switch was, is := kindOf(before.problem), kindOf(next.problem); {
	case is == was:
	case is == nil:
		logger.Info("the bucket belongs to this cluster", "url", o.config.URL, "epoch", next.verified.Epoch)
	case is == ErrNotOurs:
		logger.Error("the bucket does not belong to this cluster", "err", next.problem)
	default:
		logger.Warn("tiered storage cannot use the bucket; retrying", "err", next.problem)
	}
	changed := worked != (next.problem == nil) || (before.verified.Epoch > 0) != (next.verified.Epoch > 0)
	changed = changed || before.established != next.established
	if changed && o.config.OnChange != nil {
		o.config.OnChange()
	}
}

// errTemporary stands for every problem that may pass by itself.
var errTemporary = errors.New("temporary")

// kindOf returns the sentinel of a problem, whose text may differ with every look.
func kindOf(problem error) error {
	for _, kind := range []error{nil, ErrNotOurs, ErrUnchecked} {
		if errors.Is(problem, kind) {
			return kind
		}
	}
	return errTemporary
}
