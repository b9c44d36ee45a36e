package handler

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/server"
)

// Brokers learn of a metadata change within milliseconds of each other. A client that one broker has
// redirected must not get older metadata from the next: it would believe that, and retry only at its
// next metadata refresh, seconds later. So a broker first catches up with the committed metadata
// before it names leaders or coordinators, and before it rejects a request for a partition that it may
// lead by now. Apache Kafka does neither.

const (
	// catchUpMax bounds that wait. A broker that is cut off from the quorum responds with what it knows.
	catchUpMax = 100 * time.Millisecond
	// confirmCurrentMax bounds it for a client that cannot use stale metadata.
	confirmCurrentMax = 2 * time.Second
)

// catchUp waits, for at most catchUpMax, until this broker has every metadata change that was
// committed before the call.
func (h *Handlers) catchUp(x *server.Exchange) {
	h.catchUpWithin(x, catchUpMax)
}

// catchUpWithin is catchUp with another limit. It reports whether the broker has caught up.
func (h *Handlers) catchUpWithin(x *server.Exchange, limit time.Duration) bool {
	if h.CaughtUp == nil {
		return true
	}
	x.Flush()
	defer x.Resume()
	// Do not use the context of x: a broker that is stopping must still name the new leaders.
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	err := h.CaughtUp(ctx)
	if err != nil {
		h.Logger.Debug("responded with metadata that may be stale", "err", err)
	}
	return err == nil
}

// metadataRetry lets a request catch up with the metadata and retry, once, before it is rejected.
type metadataRetry struct{ taken bool }

// shouldRetry reports whether the operation that returned err should be retried with newer metadata.
// If so, it has waited for that metadata.
func (l *metadataRetry) shouldRetry(h *Handlers, x *server.Exchange, err error) bool {
	if err == nil || l.taken || h.CaughtUp == nil || !ofOldMetadata(err) {
		return false
	}
	l.taken = true
	h.catchUp(x)
	return true
}

// ofOldMetadata reports whether a broker with newer metadata might not return err, or might name
// another leader.
func ofOldMetadata(err error) bool {
	for _, e := range [...]error{kerr.NotLeaderForPartition, kerr.FencedLeaderEpoch, kerr.UnknownLeaderEpoch, kerr.UnknownTopicOrPartition, kerr.UnknownTopicID} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}
