package whole

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/moldau/moldau/internal/broker"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/internal/kafka/wire"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// restore makes a site from a point that an old one has retained, and judges what it serves first.
func (w *backupWorld) restore(old, s *site) error {
	opts := broker.RestoreOptions{From: old.url(), Download: w.rng.IntN(3) == 0}
	point := old.retained[len(old.retained)-1]
	if earlier := pick(w.rng, old.retained...); w.rng.IntN(3) > 0 && earlier != point {
		point = earlier
		opts.At = time.UnixMilli(point.TimeMs)
		w.coverage.count(coveredEarlier)
	}
	if s.prefix == old.prefix {
		w.coverage.count(coveredInPlace)
	} else {
		w.coverage.count(coveredDrills)
	}
	if len(s.nodes) == 1 {
		w.coverage.count(coveredOntoOne)
	}
	w.trace.add("operator: restores point %d onto %d nodes in %s, download %t", point.Number, len(s.nodes), s.prefix, opts.Download)
	for _, n := range s.nodes {
		if err := s.restoreNode(n, opts, point); err != nil {
			return err
		}
	}
	s.startRestored()
	v, err := s.readServed()
	if err != nil {
		return err
	}
	history := w.takerOf(point).journal
	cut := cutOf(point)
	c, err := history.judge(v, cut, history.promised(point.PointID))
	if err != nil {
		return fmt.Errorf("restored from point %d: %w", point.Number, err)
	}
	s.countMarkers(v, cut)
	s.journal = history.inherit(c)
	if s.journal.users, err = s.checkUsers(history, point.PointID); err != nil {
		return err
	}
	return s.confirmConfigs()
}

// confirmConfigs resumes retention, compaction and the expiry of points, which a restore has paused.
func (s *site) confirmConfigs() error {
	cl := s.client(s.operator)
	defer cl.Close()
	unset := []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: wire.RollbackConfig}}
	return eventually(recoveryMax, "confirming the configs", func(ctx context.Context) error {
		altered, err := kadm.NewClient(cl).AlterBrokerConfigs(ctx, unset)
		if err != nil {
			return err
		}
		return altered[0].Err
	})
}

// takerOf returns the site that has taken a point, which need not be the last in its prefix.
func (w *backupWorld) takerOf(point *bucket.Point) (taker *site) {
	for _, s := range w.sites {
		if s.mayHaveTaken(point) {
			taker = s
		}
	}
	return taker
}

// restoreNode runs moldau restore until it succeeds, as an operator would.
func (s *site) restoreNode(n *node, opts broker.RestoreOptions, want *bucket.Point) error {
	cfg, err := config.New(n.settings, nil)
	if err != nil {
		return err
	}
	if s.rng.IntN(2) == 0 {
		s.bucket.fail(s.drawBucketFault(), between(s.rng, 0, 5*time.Second), n)
	}
	var report backupapi.Restore
	err = eventually(recoveryMax, "restoring "+n.host, func(ctx context.Context) (err error) {
		s.mu.Lock()
		l := s.newLifeLocked(n)
		s.mu.Unlock()
		defer l.process.Kill()
		defer l.end()
		if report, err = broker.Restore(ctx, cfg, l.deps(), opts); err != nil {
			s.trace.add("%s: the restore has failed: %v", n.host, err)
			s.coverage.count(coveredRepeated)
		}
		return err
	})
	if err != nil {
		return err
	}
	if report.Point.Time.UnixMilli() != want.TimeMs {
		return fmt.Errorf("%s is restored from point %d instead of %d", n.host, report.Point.Number, want.Number)
	}
	newlyTiered := func(t backupapi.RestoredTopic) bool { return t.Name == bulkTopic.name && !t.Downloads }
	if n.id == 1 && slices.ContainsFunc(report.Topics, newlyTiered) {
		s.coverage.count(coveredNewlyTiered)
	}
	s.cutPower(n) // what the command has written must be durable
	return nil
}

// startRestored starts the nodes with a faulty bucket, and may end one in its first moments.
func (s *site) startRestored() {
	if s.rng.IntN(2) == 0 {
		s.bucket.fail(s.drawBucketFault(), between(s.rng, 0, 5*time.Second), s.nodes...)
	}
	for _, n := range s.nodes {
		s.start(n)
	}
	if s.rng.IntN(3) == 0 {
		return
	}
	time.Sleep(between(s.rng, 0, pick(s.rng, 50*time.Millisecond, 500*time.Millisecond, 3*time.Second)))
	n := s.any()
	if !s.serves(n) {
		s.coverage.count(coveredKilledStarts)
	}
	s.trace.add("%s is killed, or loses its power, after the restore", n.host)
	pick(s.rng, s.kill, s.cutPower)(n)
	s.startAfter(n, between(s.rng, 0, 2*time.Second))
}

// countMarkers counts the kinds of markers that a restore has added behind the cut.
func (s *site) countMarkers(v *served, cut offsets) {
	added := map[string]bool{}
	for _, r := range v.uncommitted {
		if at := addressOf(r); at.offset >= cut[at.partitionName] {
			markerType := r.Key[3]
			added[[]string{coveredAbortsAdded, coveredCommitsAdded}[markerType]] = true
		}
	}
	for name := range added {
		s.coverage.count(name)
	}
}
