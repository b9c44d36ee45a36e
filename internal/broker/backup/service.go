package backup

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moldau/moldau/internal/storage/bucket"
)

const (
	// lookInterval bounds how long a change of the coordinator or of the interval goes unnoticed.
	lookInterval = time.Second
	// voidRetries is how often a void attempt is repeated at once.
	voidRetries = 3
	// A failure is followed by a pause that doubles between these, up to the interval.
	backoffFirst = 250 * time.Millisecond
	backoffMax   = 30 * time.Second
)

// A Service is a broker's part in taking restore points. It is safe for concurrent use.
type Service struct {
	cfg    Config
	points pointCache
	agent  *agent
	// process tells the tickets of this coordinator from those of another.
	process uint64
	created time.Time

	ctx     context.Context // ends with Stop
	cancel  context.CancelFunc
	running sync.WaitGroup
	wake    chan struct{} // has a token if a point is wanted

	taken, failed, pendingBytes atomic.Int64

	mu struct {
		sync.Mutex
		// A round is an attempt and its immediate repetitions. begun and ended count them.
		begun, ended int64
		wanted       bool  // a round is to begin
		problem      error // of the last round that has ended
		// point is the result of the last round that has succeeded, which is pointRound.
		point      bucket.PointID
		pointRound int64
		doing      string // what the running attempt waits for, or empty
	}

	// These belong to the coordinator's goroutine.
	failures             int // of rounds, in a row
	logged               loggedFailure
	lastBegan, lastEnded time.Time
	history              history
}

// loggedFailure is the worst that was logged since the last point.
type loggedFailure int

const (
	loggedNothing loggedFailure = iota
	loggedVoid
	loggedError
)

// New returns a service that takes no point before Start.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, process: rand.Uint64(), created: time.Now(), wake: make(chan struct{}, 1)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.points.cfg = &s.cfg
	s.agent = newAgent(s.ctx, &s.cfg, &s.points)
	return s
}

// Start starts the coordinator, if backups are enabled.
func (s *Service) Start() {
	if s.cfg.Settings().Backup.Enabled {
		s.running.Go(s.coordinate)
	}
}

// Stop cancels what is under way, and waits for it.
func (s *Service) Stop() {
	s.cancel()
	s.running.Wait()
	s.agent.stop()
}

// Invalidate makes the next point upload the copy or the tail of a partition again. It must be called
// on the leader, and does not block.
func (s *Service) Invalidate(key bucket.Partition) { s.agent.invalidate(key) }

// coordinate is the coordinator's goroutine.
func (s *Service) coordinate() {
	for s.ctx.Err() == nil {
		wait := s.untilDue()
		if wait <= 0 {
			s.round()
			continue
		}
		select {
		case <-time.After(min(wait, lookInterval)):
		case <-s.wake:
		case <-s.ctx.Done():
		}
	}
}

// untilDue returns the time until the next round.
func (s *Service) untilDue() time.Duration {
	img := s.cfg.Image()
	interval := s.cfg.Settings().Backup.Interval
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case img.CoordinatingBroker() != s.cfg.Node:
		s.mu.problem = nil
		s.failures = 0
		return lookInterval
	case s.mu.wanted && s.failures == 0:
		return 0
	case s.mu.wanted:
		return time.Until(s.lastEnded.Add(backoffFirst))
	case s.failures > 0:
		return time.Until(s.lastEnded.Add(min(backoffFirst<<min(s.failures-1, 10), backoffMax, interval)))
	}
	last := time.UnixMilli(img.Backup().Latest.TimeMs)
	// The commit may not be in the image yet, and another broker's clock may be ahead.
	if last.After(time.Now()) || last.Before(s.lastBegan) || s.mu.point == pointID(img.Backup().Latest) {
		last = s.lastBegan
	}
	return time.Until(last.Add(interval))
}

// round takes a point, or fails.
func (s *Service) round() {
	s.lastBegan = time.Now()
	s.mu.Lock()
	s.mu.begun++
	s.mu.wanted = false
	s.mu.Unlock()
	id, err := s.attempt(s.ctx)
	for retries := 0; isVoid(err) && retries < voidRetries && s.ctx.Err() == nil; retries++ {
		id, err = s.attempt(s.ctx)
	}
	if s.ctx.Err() != nil {
		return
	}
	s.lastEnded = time.Now()
	s.pendingBytes.Store(0)
	s.report(id, err)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.ended = s.mu.begun
	s.mu.problem = err
	s.mu.doing = ""
	if err == nil {
		s.mu.point = id
		s.mu.pointRound = s.mu.begun
	}
}

// report counts the outcome of a round. It logs the first failure of a series, the first that is not void,
// and the recovery. Void rounds are part of every start and failover, so they count only once they last.
func (s *Service) report(id bucket.PointID, err error) {
	if err == nil {
		if s.logged != loggedNothing {
			s.cfg.Logger.Info("the backup has recovered", "point", id.Number)
		}
		s.taken.Add(1)
		s.failures = 0
		s.logged = loggedNothing
		return
	}
	s.failed.Add(1)
	s.failures++
	switch void := isVoid(err); {
	case void && s.logged == loggedNothing && s.Stats().Overdue:
		s.logged = loggedVoid
	case !void && s.logged != loggedError:
		s.logged = loggedError
	default:
		return
	}
	s.cfg.Logger.Error("the backup cannot take a restore point, and will try again", "cause", err)
}

func (s *Service) setDoing(doing string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.doing = doing
}
