package metrics

import "github.com/moldau/moldau/internal/broker/audit"

var auditDropped = ofNode.counter("audit_events_dropped_total", "Audit events that did not reach the log or the topic, because too many were waiting for it.", "output")

// WatchAudit adds the audit log.
func (r *Registry) WatchAudit(log *audit.Log) {
	r.watch("audit", func(s *samples) {
		lines, copies := log.Dropped()
		s.add(auditDropped, float64(lines), "log")
		s.add(auditDropped, float64(copies), "topic")
	})
}
