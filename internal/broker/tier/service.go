package tier

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	basethrottle "github.com/moldau/moldau/internal/base/throttle"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/throttle"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// pollInterval is the longest time for which a segment that has rolled goes unnoticed.
const pollInterval = 500 * time.Millisecond

// A Service runs the tasks of the tiered partitions that this broker leads. It is safe for concurrent
// use.
type Service struct {
	cfg      Config
	copying  *throttle.Limiter
	cleaning basethrottle.Throttle
	passes   atomic.Int32 // the cleanings that are under way; each holds an offset map
	counters counters

	ctx     context.Context // ends with Stop
	cancel  context.CancelFunc
	running sync.WaitGroup
	wake    chan struct{} // has a token if the scheduler has something to look at

	mu struct {
		sync.Mutex
		tasks map[bucket.Partition]*task
		queue []*task // due, and waiting for their turn
		steps int     // running
		woken bool    // every task is to take a step
	}
}

// New returns a service that runs nothing before Start.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, wake: make(chan struct{}, 1)}
	s.copying = throttle.NewLimiter(func() int64 { return cfg.Settings().CopyBytesPerSecond })
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.mu.tasks = map[bucket.Partition]*task{}
	return s
}

// Start starts the scheduler.
func (s *Service) Start() { s.running.Go(s.schedule) }

// Stop cancels the requests that are under way, and waits for every step to end.
func (s *Service) Stop() {
	s.cancel()
	s.running.Wait()
}

// Changed must be called after a partition's leader, config or remote log has changed, and after it
// was closed. It does not block.
func (s *Service) Changed(p *partition.Partition) {
	key := bucket.Partition{Topic: p.TopicID(), Number: p.TopicPartition().Partition}
	epoch, wanted := s.needsTask(p)
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.mu.tasks[key]
	if t != nil && (wanted && (t.p != p || t.epoch != epoch) || !wanted && t.p == p) {
		s.removeLocked(t)
		t = nil
	}
	if !wanted {
		return
	}
	if t == nil {
		t = newTask(s, p, key, epoch)
		s.mu.tasks[key] = t
	}
	signal(t.changed)
	s.enqueueLocked(t)
}

// needsTask reports whether this broker leads a partition that is tiered or has been, and in which epoch.
func (s *Service) needsTask(p *partition.Partition) (ids.LeaderEpoch, bool) {
	leader, epoch := p.Leader()
	_, hasRemote := p.Remote()
	return epoch, leader == s.cfg.Node && !p.Closed() && (hasRemote || p.Log().Config().Tiered)
}

// Wake makes every task take a step soon. It does not block.
func (s *Service) Wake() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.woken = true
	signal(s.wake)
}

// SuspectLoss asks for a sweep of a partition, if this broker leads it. It does not block.
func (s *Service) SuspectLoss(key bucket.Partition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t := s.mu.tasks[key]; t != nil {
		t.suspected.Store(true)
		s.enqueueLocked(t)
	}
}

// UploadUpTo asks for the upload of the records below a stable offset, without waiting for a roll or for
// remote.copy.lag. A pause still holds. It does not block.
func (s *Service) UploadUpTo(key bucket.Partition, end ids.Offset) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t := s.mu.tasks[key]; t != nil {
		t.wanted.Store(int64(end))
		s.enqueueLocked(t)
	}
}

// Problem returns why the remote log of a partition that this broker leads is not kept up, or nil.
func (s *Service) Problem(topic ids.TopicID, number int32) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t := s.mu.tasks[bucket.Partition{Topic: topic, Number: number}]; t != nil {
		return t.problem
	}
	return nil
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (s *Service) removeLocked(t *task) {
	delete(s.mu.tasks, t.key)
	t.cancel()
	if t.state != stateRunning {
		t.dropPass()
	}
}

// enqueueLocked makes a task take another step, after those that are already waiting.
func (s *Service) enqueueLocked(t *task) {
	switch t.state {
	case stateIdle:
		t.state = stateQueued
		s.mu.queue = append(s.mu.queue, t)
		signal(s.wake)
	case stateRunning:
		t.again = true
	}
}

// schedule is the scheduler's goroutine. Its timer runs only while there are tasks.
func (s *Service) schedule() {
	var poll <-chan time.Time
	for {
		polled := false
		select {
		case <-s.ctx.Done():
			return
		case <-s.wake:
		case <-poll:
			polled = true
			poll = nil
		}
		settings := s.cfg.Settings()
		if s.dispatch(polled, settings.Copiers) && poll == nil {
			poll = time.After(min(pollInterval, settings.TaskInterval))
		}
	}
}

// dispatch starts the steps whose turn has come. It reports whether there are tasks.
func (s *Service) dispatch(polled bool, stepsMax int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if polled || s.mu.woken {
		now := time.Now()
		for _, t := range s.mu.tasks {
			if s.mu.woken || t.state == stateIdle && t.due(now) {
				s.enqueueLocked(t)
			}
		}
		s.mu.woken = false
	}
	taken := 0
	for ; taken < len(s.mu.queue) && s.mu.steps < stepsMax; taken++ {
		if t := s.mu.queue[taken]; t.ctx.Err() == nil {
			t.state = stateRunning
			s.mu.steps++
			s.running.Go(func() { s.run(t) })
		}
	}
	s.mu.queue = slices.Delete(s.mu.queue, 0, taken)
	return len(s.mu.tasks) > 0
}

// run runs one step of a task.
func (s *Service) run(t *task) {
	more := t.step()
	warning := cmp.Or(t.downloadWarning(), t.retentionWarning())
	_, wanted := s.needsTask(t.p) // Changed is not called if tiering is turned off before the attachment
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.steps--
	t.state = stateIdle
	t.problem = t.firstProblem()
	t.warning = warning
	switch {
	case t.ctx.Err() != nil:
		t.dropPass()
	case more || t.again:
		s.enqueueLocked(t)
	case !wanted:
		s.removeLocked(t)
	}
	t.again = false
	signal(s.wake)
}

// setProblem publishes a problem before the step that has it ends.
func (s *Service) setProblem(t *task, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t.problem = err
}
