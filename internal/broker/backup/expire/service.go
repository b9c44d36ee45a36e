package expire

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

const (
	// pollInterval bounds how long a change of the metadata goes unnoticed. A poll makes no request.
	pollInterval = time.Second
	// retryDelay is the longest time after which a job that has failed runs again.
	retryDelay = 30 * time.Second
	// roundsPerRetention is how often points expire and garbage is deleted, within backup.retention.ms.
	roundsPerRetention = 24
	controllerTimeout  = 10 * time.Second
)

// Config connects a Service to its broker. Functions without a context must not block.
type Config struct {
	Node       ids.NodeID
	Bucket     *bucket.Bucket
	Image      func() *metadata.Image
	Controller Controller
	// CatchUp waits until Image has every change that was committed before the call.
	CatchUp func(context.Context) error
	// CheckOwner and MayDelete are those of owner.Owner.
	CheckOwner func() error
	MayDelete  func() bool
	// OnLoss is called for a partition that this broker leads, if the latest point lacks one of its objects.
	OnLoss   func(bucket.Partition)
	Settings func() Settings
	Logger   *slog.Logger
}

// Controller commits changes of the backup. See controller.RemoteClient.
type Controller interface {
	CommitBackup(context.Context, metadata.Backup, ...metadata.BackupTopicRecord) (metadata.Backup, error)
}

// Settings are the broker's current settings.
type Settings struct {
	Enabled   bool
	Retention time.Duration
	// Grace bounds how long a write to the bucket may be under way.
	Grace time.Duration
	// CleanupPaused is set while Retention may have reverted.
	CleanupPaused bool
}

// A Service is safe for concurrent use.
type Service struct {
	cfg     Config
	cancel  context.CancelFunc
	running sync.WaitGroup
	oldest  oldestPoint

	// These belong to the goroutine.
	expiry   time.Time // when points expire next
	holds    holds
	sweeping sweeping
	checking checking
	retryAt  [jobCount]time.Time

	mu struct {
		sync.Mutex
		failures [jobCount]error
	}
}

const jobCount = 5

// jobs make no request if they have nothing to do.
var jobs = [jobCount]struct {
	doing    string
	run      func(*Service, context.Context, *metadata.Image) error
	everyone bool // not only the lowest broker runs it
}{
	{doing: "erasing a topic from the backup", run: (*Service).eraseTopics},
	{doing: "ending a restore", run: (*Service).closeHolds},
	{doing: "letting restore points expire", run: (*Service).expirePoints},
	{doing: "deleting the objects of expired restore points", run: (*Service).sweep},
	{doing: "checking the objects of the latest restore point", run: (*Service).check, everyone: true},
}

// New returns a service that runs nothing before Start.
func New(cfg Config) *Service { return &Service{cfg: cfg} }

// Start starts the goroutine.
func (s *Service) Start() {
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	s.running.Go(func() {
		ticker := time.NewTicker(pollInterval)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				s.work(ctx)
			case <-ctx.Done():
				return
			}
		}
	})
}

// Stop ends the goroutine, and waits for it.
func (s *Service) Stop() {
	s.cancel()
	s.running.Wait()
}

// Problem returns why a job has failed the last time, or nil.
func (s *Service) Problem() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return cmp.Or(s.mu.failures[:]...)
}

// Interval returns the time between two rounds of expiry.
func (s *Service) Interval() time.Duration {
	return min(max(s.cfg.Settings().Retention/roundsPerRetention, pollInterval), checkInterval)
}

func (s *Service) work(ctx context.Context) {
	for i, job := range jobs {
		img := s.cfg.Image()
		if img.Backup().Version == 0 || !img.Backup().Plan.IsZero() || s.cfg.CheckOwner() != nil {
			return
		}
		if !job.everyone && img.CoordinatingBroker() != s.cfg.Node {
			s.report(i, nil)
		} else if !time.Now().Before(s.retryAt[i]) {
			if err := job.run(s, ctx, img); ctx.Err() == nil {
				s.report(i, err)
			}
		}
	}
}

func (s *Service) report(job int, err error) {
	if err != nil {
		err = fmt.Errorf("%s: %w", jobs[job].doing, err)
		s.retryAt[job] = time.Now().Add(min(retryDelay, s.Interval()))
	}
	s.mu.Lock()
	known := s.mu.failures[job] != nil
	s.mu.failures[job] = err
	s.mu.Unlock()
	if err != nil && !known {
		s.cfg.Logger.Warn("the upkeep of the backup has failed, and will be tried again", "cause", err)
	}
}

// commit reports false, and no error, if another change has come first. The next poll begins again.
func (s *Service) commit(ctx context.Context, next metadata.Backup, topics ...metadata.BackupTopicRecord) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, controllerTimeout)
	defer cancel()
	_, err := s.cfg.Controller.CommitBackup(ctx, next, topics...)
	if err != nil && s.cfg.Image().Backup().Version != next.Version {
		return false, nil
	}
	return err == nil, err
}
