package metrics

import "github.com/moldau/moldau/internal/control/quota"

var (
	throttles = ofRequests.counter("quota_throttles_total", "Requests and connections that a quota has delayed or rejected. "+
		"`quota` is its name, such as `producer_byte_rate`.", "quota")
	throttleTime = ofRequests.counter("quota_throttle_seconds_total", "The sum of the delays that a quota has imposed.", "quota").
			inKafka("Produce, Fetch, Request and ControllerMutation throttle-time")
)

// WatchQuotas adds throttling. There is no label for users or client ids, which clients choose.
func (r *Registry) WatchQuotas(accounts *quota.Accounts) {
	r.watch("quotas", func(s *samples) {
		for kind := range quota.Kinds {
			count, seconds := accounts.Throttled(kind)
			s.add(throttles, float64(count), kind.Key())
			s.add(throttleTime, seconds, kind.Key())
		}
	})
}
