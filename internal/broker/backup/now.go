package backup

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/backupapi"
)

// nowPollInterval is how often Now asks for the outcome. A request that waited would hold up the others
// on its connection.
const nowPollInterval = 20 * time.Millisecond

// A ticket names the first round of a coordinator that has begun after a call of Now.
type ticket struct {
	Process uint64 `json:"process"`
	Round   int64  `json:"round"`
}

// Now returns a restore point whose cut is later than the call. It waits for causes that pass by
// themselves, such as an election, until ctx ends.
func (s *Service) Now(ctx context.Context) (backupapi.Point, error) {
	if !s.cfg.Settings().Backup.Enabled {
		return backupapi.Point{}, fmt.Errorf("backups are not enabled on broker %d; set backup.enable=true and remote.storage.url on every broker, "+
			"and restart them: %w", s.cfg.Node, kerr.InvalidRequest)
	}
	req := request{Op: opNow}
	obstacle := "the coordinator has not responded"
	for {
		resp, err := s.ask(ctx, s.cfg.Image().CoordinatingBroker(), req)
		switch {
		case err == nil && !resp.Busy:
			_, _ = s.cfg.catchUp(ctx) // so that this broker lists the point, which exists in any case
			return *apiPoint(resp.Point), nil
		case err == nil:
			req.Ticket = resp.Ticket
			obstacle = resp.Problem
		case ctx.Err() != nil:
		case isVoid(err):
			obstacle = err.Error()
		default:
			return backupapi.Point{}, fmt.Errorf("no restore point was taken: %w", err)
		}
		if err := sleep(ctx, nowPollInterval); err != nil {
			return backupapi.Point{}, fmt.Errorf("no restore point was taken in time: %s: %w: %w", obstacle, err, kerr.RequestTimedOut)
		}
	}
}

// serveNow returns the outcome for a ticket, or the ticket with which to ask again.
func (s *Service) serveNow(t ticket) (response, error) {
	if s.cfg.Image().CoordinatingBroker() != s.cfg.Node {
		return response{}, voidf("it does not coordinate the backup")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.Process != s.process {
		t = ticket{Process: s.process, Round: s.mu.begun + 1}
	}
	ended := s.mu.ended >= t.Round
	switch {
	case s.mu.pointRound >= t.Round:
		return response{Point: s.mu.point}, nil
	case ended && s.mu.problem != nil && !isVoid(s.mu.problem):
		return response{}, s.mu.problem
	case s.mu.begun < t.Round || s.mu.begun == s.mu.ended:
		s.mu.wanted = true
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
	resp := response{Busy: true, Ticket: t, Problem: s.describeAttemptLocked()}
	if s.mu.problem != nil {
		resp.Problem = s.mu.problem.Error()
	}
	return resp, nil
}
