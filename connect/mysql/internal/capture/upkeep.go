package capture

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/moldau/moldau/connect/mysql/internal/binlog"
	"github.com/moldau/moldau/connect/mysql/internal/catalog"
)

// measure sets the lag, and looks for changes that the server makes without logging them.
func (s *stream) measure(ctx context.Context) error {
	if time.Since(s.measuredAt) < s.StatusInterval {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.Address.ConnectTimeout)
	defer cancel()
	s.measuredAt = time.Now()
	files, err := s.db.Files(ctx)
	if err != nil {
		return fmt.Errorf("asking the server for the size of its log, within connect.timeout.ms: %w", err)
	}
	s.lagBytes.Set(float64(bytesAfter(files, s.log.Sent())))
	if s.log.Idle() && !reaches(files, s.log.Mark()) {
		return binlog.ErrReplaced
	}
	if s.db.status.Only != "" || s.db.status.Ignored != "" {
		if err := s.db.admitAll(ctx); err != nil { // a new table may be behind the filter
			return err
		}
	}
	return s.checkPurged(ctx)
}

// checkPurged finds transactions that MySQL has without ever having logged them, as after a dump is loaded.
func (s *stream) checkPurged(ctx context.Context) error {
	purged, err := s.db.Purged(ctx)
	if err != nil || s.position.GTIDs.Contains(purged) {
		return err
	}
	files, err := s.db.Files(ctx)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(files, func(f catalog.File) bool { return f.Name == s.log.Mark().File }) {
		return nil // they were in the file that is being read, and may be on their way
	}
	return lostf("the server has transactions that are not in its log: gtid_purged is %q, and the connector has read %q", purged, s.position.GTIDs)
}

func (s *stream) beat(ctx context.Context) error {
	if s.Heartbeat.Interval == 0 || time.Since(s.beatAt) < s.Heartbeat.Interval {
		return nil
	}
	if s.Heartbeat.Query != "" {
		ctx, cancel := context.WithTimeout(ctx, s.Address.ConnectTimeout)
		defer cancel()
		if err := s.db.Exec(ctx, s.Heartbeat.Query); err != nil {
			return fmt.Errorf("running heartbeat.action.query: %w", err)
		}
	}
	s.beatAt = time.Now()
	s.records = append(s.records, s.Events.Heartbeat(s.Heartbeat.Topic, s.beatAt))
	return nil
}
