package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/internal/storage/bucket"
)

const (
	// slowAttempt is how long an attempt may take before the point is overdue, unless the interval is longer.
	slowAttempt = time.Minute
	// statusTimeout is how long Status waits for the coordinator.
	statusTimeout = 2 * time.Second
	// clockSlack is how far the latest point may be in the future without that being a problem.
	clockSlack = time.Minute
)

// Stats is the state of the backup as one broker knows it.
type Stats struct {
	Enabled bool
	// Latest is the number of the latest point, or 0. Age and Overdue are as in backupapi.Status.
	Latest  int64
	Age     time.Duration
	Overdue bool
	// UploadedBytes counts this broker's copies and tails.
	UploadedBytes int64

	// The rest counts only while this broker is the coordinator.
	Coordinator      bool
	Points, Failures int64
	PendingBytes     int64
}

// Stats does not block.
func (s *Service) Stats() Stats {
	settings := s.cfg.Settings().Backup
	if !settings.Enabled {
		return Stats{}
	}
	img := s.cfg.Image()
	stats := Stats{
		Enabled:       true,
		Age:           time.Since(s.created),
		UploadedBytes: s.agent.uploadedBytes.Load(),
		Coordinator:   img.CoordinatingBroker() == s.cfg.Node,
		Points:        s.taken.Load(),
		Failures:      s.failed.Load(),
		PendingBytes:  s.pendingBytes.Load(),
	}
	if state := img.Backup(); state.HasPoints() {
		stats.Latest = state.Latest.Number
		stats.Age = max(0, time.Since(time.UnixMilli(state.Latest.TimeMs)))
	}
	stats.Overdue = stats.Age > settings.Interval+max(settings.Interval, slowAttempt)
	return stats
}

// Status returns the state of the backup, with all topics. If the coordinator does not respond, that
// is the Problem.
func (s *Service) Status(ctx context.Context) (backupapi.Status, error) {
	settings := s.cfg.Settings()
	img := s.cfg.Image()
	stats := s.Stats()
	status := backupapi.Status{
		Enabled:     stats.Enabled,
		URL:         settings.Remote.URL,
		IntervalMs:  settings.Backup.Interval.Milliseconds(),
		RetentionMs: settings.Backup.Retention.Milliseconds(),
		AgeMs:       stats.Age.Milliseconds(),
		Overdue:     stats.Overdue,
		KeyID:       settings.Backup.Key.ID(),
	}
	if state := img.Backup(); state.HasPoints() {
		status.Oldest = apiPoint(pointID(state.Oldest))
		status.Latest = apiPoint(pointID(state.Latest))
		status.AgeMs = max(0, time.Since(status.Latest.Time).Milliseconds())
	}
	s.listTopics(&status, img, s.latestEntries(ctx, img))
	if status.Enabled {
		asking, cancel := context.WithTimeout(ctx, statusTimeout)
		defer cancel()
		resp, err := s.ask(asking, img.CoordinatingBroker(), request{Op: opStatus})
		status.Problem = resp.Problem
		status.PendingBytes = resp.PendingBytes
		if err != nil {
			status.Problem = fmt.Sprintf("asking the coordinator of the backup: %v", err)
		}
	}
	status.Problem = cmp.Or(status.Problem, s.upkeepProblem())
	return status, ctx.Err()
}

func apiPoint(id bucket.PointID) *backupapi.Point {
	return &backupapi.Point{Number: id.Number, Time: time.UnixMilli(id.TimeMs).UTC()}
}

// latestEntries returns nil if the latest point cannot be read, which the coordinator reports if it lasts.
func (s *Service) latestEntries(ctx context.Context, img *metadata.Image) map[bucket.Partition]entry {
	if !s.cfg.Settings().Backup.Enabled {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	latest, err := s.points.get(ctx, img.Backup())
	if err != nil {
		return nil
	}
	return latest.entries
}

// listTopics counts a topic as borrowing until the latest point no longer does.
func (s *Service) listTopics(status *backupapi.Status, img *metadata.Image, latest map[bucket.Partition]entry) {
	for t := range img.Topics() {
		if omitted := s.cfg.coverage(img, t).omitted; status.Enabled && omitted != "" {
			status.Omitted = append(status.Omitted, backupapi.Omitted{Topic: t.Name, Reason: string(omitted)})
		}
		borrowing := backupapi.Borrowing{Topic: t.Name}
		for i := range t.Partitions {
			if r, _ := img.RemoteLog(t.ID, int32(i)); !r.Detached {
				borrowing.Bytes += max(r.Borrowed, latest[bucket.Partition{Topic: t.ID, Number: int32(i)}].State.Borrowed)
			}
		}
		if borrowing.Bytes > 0 {
			status.Borrowing = append(status.Borrowing, borrowing)
		}
	}
	for t := range img.BackupTopics() {
		if _, exists := img.TopicByID(t.ID); t.Purge {
			status.Purging = append(status.Purging, t.Name)
		} else if !exists {
			status.Deleted = append(status.Deleted, t.Name)
		}
	}
	slices.Sort(status.Purging)
	slices.Sort(status.Deleted)
	status.Purging = slices.Compact(status.Purging)
	status.Deleted = slices.Compact(status.Deleted)
}

// serveStatus returns what only the coordinator knows.
func (s *Service) serveStatus() response {
	overdue := s.Stats().Overdue
	resp := response{PendingBytes: s.pendingBytes.Load()}
	s.mu.Lock()
	if s.mu.problem != nil {
		resp.Problem = s.mu.problem.Error()
	} else if overdue && s.mu.doing != "" {
		resp.Problem = s.describeAttemptLocked()
	}
	s.mu.Unlock()
	resp.Problem = cmp.Or(resp.Problem, s.clockProblem(), s.upkeepProblem())
	return resp
}

func (s *Service) describeAttemptLocked() string {
	return "the attempt that is under way is " + cmp.Or(s.mu.doing, "about to begin")
}

func (s *Service) clockProblem() string {
	ahead := time.Until(time.UnixMilli(s.cfg.Image().Backup().Latest.TimeMs))
	if ahead <= clockSlack {
		return ""
	}
	return fmt.Sprintf("the latest restore point is %v ahead of the clock of broker %d, so new ones get wrong times; check the brokers' clocks",
		ahead.Round(time.Second), s.cfg.Node)
}

func (s *Service) upkeepProblem() string {
	if s.cfg.Housekeeping == nil {
		return ""
	}
	if err := s.cfg.Housekeeping(); err != nil {
		return err.Error()
	}
	return ""
}
