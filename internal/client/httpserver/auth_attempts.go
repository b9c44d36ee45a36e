package httpserver

import (
	"net/netip"
	"strings"
	"sync"
	"time"
)

// The limits on failed logins in each window. That of an address is higher, because the clients behind
// a proxy share one.
const (
	attemptWindow      = time.Minute
	userAttemptsMax    = 10
	addressAttemptsMax = 100
	// countersMax bounds the memory. Once it is reached, the addresses without a counter share one.
	countersMax  = 16 << 10
	userBytesMax = 128
)

// A source is who attempts a login: a user at an address. The address alone, for its total and for
// tokens, has no user.
type source struct {
	network netip.Prefix
	user    string
}

func sourceOf(address, user string) source {
	return source{networkOf(address), strings.Clone(user[:min(len(user), userBytesMax)])}
}

// attempts counts the failed logins of the current window.
type attempts struct {
	mu     sync.Mutex
	since  time.Time
	counts map[source]int
	// known are the users who have logged in from an address before. Only their own counter applies to
	// them, so that others behind the same proxy cannot use up their attempts.
	known map[source]bool
}

func (a *attempts) isKnown(from source) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.known[from]
}

// succeeded notes a login. If there are too many, any other is forgotten.
func (a *attempts) succeeded(from source) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.known == nil {
		a.known = map[source]bool{}
	}
	for other := range a.known {
		if len(a.known) < countersMax {
			break
		}
		delete(a.known, other)
	}
	a.known[from] = true
}

// countersLocked returns the counters of a source with their limits.
func (a *attempts) countersLocked(from source) map[source]int {
	if a.known[from] {
		return map[source]int{from: userAttemptsMax}
	}
	address := source{network: from.network}
	if _, known := a.counts[address]; !known && len(a.counts) >= countersMax {
		return map[source]int{{}: addressAttemptsMax}
	}
	limits := map[source]int{address: addressAttemptsMax}
	if _, known := a.counts[from]; from.user != "" && (known || len(a.counts) < countersMax) {
		limits[from] = userAttemptsMax
	}
	return limits
}

func (a *attempts) blockedLocked(from source, now time.Time) bool {
	if a.counts == nil || now.Sub(a.since) >= attemptWindow {
		a.since, a.counts = now, map[source]int{}
	}
	for counter, limit := range a.countersLocked(from) {
		if a.counts[counter] >= limit {
			return true
		}
	}
	return false
}

func (a *attempts) blocked(from source, now time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.blockedLocked(from, now)
}

// take counts an attempt, unless the source is blocked.
func (a *attempts) take(from source, now time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.blockedLocked(from, now) {
		return false
	}
	for counter := range a.countersLocked(from) {
		a.counts[counter]++
	}
	return true
}

// refund undoes take for an attempt that has not failed.
func (a *attempts) refund(from source) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for counter := range a.countersLocked(from) {
		if a.counts[counter]--; a.counts[counter] <= 0 {
			delete(a.counts, counter)
		}
	}
}
