package tier

import (
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// farFuture is how far ahead a timestamp must be for Warning. By default, brokers accept no more.
const farFuture = time.Hour

// Warning returns what an operator should know of a partition that this broker leads, although
// nothing fails, or "". It is a cause, a semicolon and what to do.
func (s *Service) Warning(topic ids.TopicID, number int32) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t := s.mu.tasks[bucket.Partition{Topic: topic, Number: number}]; t != nil {
		return t.warning
	}
	return ""
}

// downloadWarning names the followers that keep a restored partition attached, or returns "".
func (t *task) downloadWarning() string {
	if _, lacking := t.p.Downloaded(); lacking != nil {
		return fmt.Sprintf("replicas %v have yet to get the restored records, so the partition still needs the backup; "+
			"if this lasts, check those brokers", lacking)
	}
	return ""
}

// retentionWarning describes a timestamp that keeps the oldest segment from expiring, or returns "".
func (t *task) retentionWarning() string {
	r, cfg, oldest := t.remote(), t.p.Log().Config(), &t.oldest
	newest := time.UnixMilli(oldest.MaxTimestamp)
	if r.Detached || !cfg.DeletePolicy || cfg.RetentionMs < 0 || oldest.End <= r.Start || time.Until(newest) < farFuture {
		return ""
	}
	return fmt.Sprintf("a record between offsets %d and %d has the timestamp %s, so retention.ms deletes neither it nor any later record from the bucket; "+
		"check the producers' clocks and message.timestamp.after.max.ms, and limit the topic with retention.bytes",
		max(r.Start, oldest.Base), oldest.End-1, newest.UTC().Format(time.RFC3339))
}
