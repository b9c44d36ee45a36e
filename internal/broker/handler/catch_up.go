package handler

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/server"
)

// Brokers hear of a decision one after the other, within milliseconds. A client that one broker has sent on must not meet another that has
// not heard yet: it takes the older answer for true, and asks again only when its metadata may be refreshed, seconds later. So a broker of
// a cluster first catches up with what is decided where its answer would be older than that: before it tells of leaders and coordinators,
// and before it refuses what it may lead by now. Apache Kafka does neither.

// catchUpMax bounds how long an answer waits for that: a broker that is cut off from the quorum says what it knows.
const catchUpMax = 100 * time.Millisecond

// catchUp returns once this broker knows everything that was decided before it was called for x, or does not hear of it in time.
func (h *Handlers) catchUp(x *server.Exchange) {
	if h.CaughtUp == nil {
		return
	}
	x.Flush()
	defer x.Resume()
	ctx, cancel := context.WithTimeout(context.Background(), catchUpMax) // a broker that stops sends clients on, to whoever leads now
	defer cancel()
	if err := h.CaughtUp(ctx); err != nil {
		h.Logger.Debug("responded with metadata that may be stale", "err", err)
	}
}

// metadataRetry is what one request has: a single time it looks again before it is refused.
type metadataRetry struct{ taken bool }

// shouldRetry tells whether to look again for x: err may have come of old metadata, and this broker has caught up since, for which it waits.
func (l *metadataRetry) shouldRetry(h *Handlers, x *server.Exchange, err error) bool {
	if err == nil || l.taken || h.CaughtUp == nil || !ofOldMetadata(err) {
		return false
	}
	l.taken = true
	h.catchUp(x)
	return true
}

// ofOldMetadata tells whether a broker with newer metadata might answer otherwise, or name another leader.
func ofOldMetadata(err error) bool {
	for _, e := range [...]error{kerr.NotLeaderForPartition, kerr.FencedLeaderEpoch, kerr.UnknownLeaderEpoch, kerr.UnknownTopicOrPartition, kerr.UnknownTopicID} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}
