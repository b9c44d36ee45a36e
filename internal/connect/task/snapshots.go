package task

import (
	"fmt"
	"slices"
	"sync"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/store"
)

// snapshotsMax bounds the snapshots in a status, which must fit in a record.
const snapshotsMax = 1000

// A SnapshotRequest is a user's request that a task has taken over.
type SnapshotRequest struct {
	connect.SnapshotRequest
	// Answer is called once. It does not block.
	Answer func(store.SnapshotAnswer)
}

// snapshots passes requests to a source, and its progress to the monitor. Both are confirmed with
// the batch that holds them, so a snapshot is shown as done only when its rows are written.
type snapshots struct {
	a      *attempt
	plugin connect.Snapshotter // nil if the source is none

	// These belong to the goroutine that polls.
	accepted []SnapshotRequest // wait for a batch that is not partial
	latest   []store.TableSnapshot
	changes  int // how often latest has changed

	mu    sync.Mutex
	shown int // the change that the monitor has
}

func newSnapshots(a *attempt, plugin connect.Source) *snapshots {
	s := &snapshots{a: a}
	s.plugin, _ = plugin.(connect.Snapshotter)
	s.latest = s.progress()
	a.Monitor.setSnapshots(true, s.latest)
	return s
}

// takeRequests is called between two polls.
func (s *snapshots) takeRequests() {
	for r, ok := s.a.NextSnapshot(); ok; r, ok = s.a.NextSnapshot() {
		if s.plugin == nil {
			r.Answer(store.SnapshotAnswer{Error: s.a.Connector.Plugin.Class + " takes no snapshots on request", Refused: true})
			continue
		}
		s.accepted = append(s.accepted, r) // so that close answers it after a panic
		if err := s.plugin.Snapshot(s.a.ctx, r.SnapshotRequest); err != nil {
			s.accepted = s.accepted[:len(s.accepted)-1]
			refused := !connect.IsRetriable(err) && s.a.ctx.Err() == nil
			r.Answer(store.SnapshotAnswer{Error: s.a.Connector.Redact(err.Error()), Refused: refused})
		}
	}
}

// attach makes the receipt of a batch answer the requests and show the progress that it holds.
func (s *snapshots) attach(batch *connect.Batch) {
	now := s.progress()
	changed := !slices.Equal(now, s.latest)
	if changed {
		s.latest = now
		s.changes++
	}
	change := s.changes
	if batch.Partial { // its receipt may be a whole table away
		s.show(change, now)
		return
	}
	if !changed && len(s.accepted) == 0 {
		return
	}
	requests, done := s.accepted, batch.Done
	s.accepted = nil
	batch.Done = func(receipt connect.Receipt) {
		if receipt.Err == nil {
			s.show(change, now)
		}
		s.answer(requests, receipt.Err)
		if done != nil {
			done(receipt)
		}
	}
}

func (s *snapshots) show(change int, progress []store.TableSnapshot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if change > s.shown {
		s.shown = change
		s.a.Monitor.setSnapshots(true, progress)
	}
}

func (s *snapshots) answer(requests []SnapshotRequest, outcome error) {
	var answer store.SnapshotAnswer
	if outcome != nil {
		answer.Error = s.a.Connector.Redact(fmt.Sprintf("the task ended before the request was known to be stored: %v; repeat it once the task runs", outcome))
	}
	for _, r := range requests {
		r.Answer(answer)
	}
}

// progress returns nil only if the source takes no snapshots. Those that have ended come last.
func (s *snapshots) progress() []store.TableSnapshot {
	if s.plugin == nil {
		return nil
	}
	open := []store.TableSnapshot{}
	var ended []store.TableSnapshot
	for _, p := range s.plugin.Snapshots() {
		shown := store.TableSnapshot{
			Table:         cut(s.a.Connector.RedactName(p.Table), snapshotTextBytesMax),
			State:         string(p.State),
			Reason:        cut(s.a.Connector.RedactName(p.Reason), snapshotTextBytesMax),
			Rows:          p.Rows,
			EstimatedRows: p.EstimatedRows,
		}
		if shown.Ended() {
			ended = append(ended, shown)
		} else {
			open = append(open, shown)
		}
	}
	all := append(open, ended...)
	return all[:min(len(all), snapshotsMax)]
}

// close is called after the last receipt, with the reason why the task ends.
func (s *snapshots) close(cause error) {
	s.answer(s.accepted, cause)
	s.a.Monitor.setSnapshots(false, nil)
}
