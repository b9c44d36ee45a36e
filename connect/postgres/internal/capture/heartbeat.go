package capture

import (
	"context"
	"fmt"
	"time"
)

// heartbeatTimeout bounds the heartbeat's statement, for which the stream stands still.
const heartbeatTimeout = 10 * time.Second

func (s *stream) beat(ctx context.Context) error {
	if s.Heartbeat.Interval == 0 || time.Since(s.beatAt) < s.Heartbeat.Interval {
		return nil
	}
	if s.Heartbeat.Query != "" {
		ctx, cancel := context.WithTimeout(ctx, heartbeatTimeout)
		defer cancel()
		err := s.query(ctx, func() error {
			_, err := s.db.Exec(ctx, s.Heartbeat.Query)
			return err
		})
		if err != nil {
			return fmt.Errorf("running heartbeat.action.query: %w", err)
		}
	}
	s.beatAt = time.Now()
	s.records = append(s.records, s.Events.Heartbeat(s.Heartbeat.Topic, s.beatAt))
	return nil
}
