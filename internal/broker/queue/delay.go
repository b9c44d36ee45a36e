package queue

import (
	"strconv"
	"time"

	"github.com/moldau/moldau/internal/base/units"
	"github.com/moldau/moldau/internal/kafka/record"
)

// The headers by which a record asks for a later delivery. If it has both, the later time holds.
const (
	// DeliverAtHeader holds milliseconds or seconds since 1970, or an RFC 3339 time.
	DeliverAtHeader = "moldau.deliver.at"
	// DeliverAfterHeader holds a duration such as 90s, 2h or 1d, counted from the record's timestamp.
	DeliverAfterHeader = "moldau.deliver.after"
)

// delayMax is how far ahead a delivery may be. It keeps a time in the wrong unit from hiding a record.
const delayMax = 366 * 24 * time.Hour

// secondsBelow separates the units of a time since 1970: it is in 1973 as milliseconds, and in the
// year 5138 as seconds.
const secondsBelow = 100_000_000_000

// notBefore returns when a record may be delivered; the zero time if that is now or if a header is
// not valid.
func notBefore(r *record.Record, now time.Time) (_ time.Time, valid bool) {
	var wait time.Duration
	for h := range r.Headers() {
		var at time.Time
		switch h.Key {
		case DeliverAtHeader:
			at, valid = parseDeliverAt(string(h.Value))
		case DeliverAfterHeader:
			at, valid = parseDeliverAfter(string(h.Value), r.Timestamp)
		default:
			continue
		}
		if wait = max(wait, at.Sub(now)); !valid || wait > delayMax {
			return time.Time{}, false
		}
	}
	if wait == 0 {
		return time.Time{}, true
	}
	return now.Add(wait), true // on now's monotonic clock, like every other deadline
}

func sinceEpoch(n int64) time.Time {
	if n < secondsBelow {
		return time.Unix(max(n, 0), 0)
	}
	return time.UnixMilli(n)
}

func parseDeliverAt(text string) (_ time.Time, valid bool) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return sinceEpoch(n), true
	}
	at, err := time.Parse(time.RFC3339Nano, text)
	return at, err == nil
}

func parseDeliverAfter(text string, timestamp int64) (_ time.Time, valid bool) {
	after, err := units.ParseDuration(text)
	return sinceEpoch(timestamp).Add(after), err == nil && timestamp > 0
}
