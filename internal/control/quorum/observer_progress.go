package quorum

import (
	"maps"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// observerProgress is the leader's view of an observer.
type observerProgress struct {
	next ids.Offset // its last fetch offset
	replicaProgress[time.Time]
}

const (
	// observerSessionTimeout is how long an observer stays listed after its last fetch. Java:
	// OBSERVER_SESSION_TIMEOUT_MS.
	observerSessionTimeout = 5 * time.Minute
	// observersMax limits how many observers are listed. Further ones are still served.
	observersMax = 1000
)

// recordObserver records an observer's fetch, if this node is the leader.
func (n *Node) recordObserver(who Identity, next ids.Offset, now time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.mu.status.Leader != n.cfg.NodeID {
		return
	}
	if _, known := n.mu.observers[who]; !known && len(n.mu.observers) >= observersMax {
		n.expireObserversLocked(now)
		if len(n.mu.observers) >= observersMax {
			return
		}
	}
	if n.mu.observers == nil {
		n.mu.observers = make(map[Identity]observerProgress)
	}
	o := n.mu.observers[who]
	o.next = next
	o.update(uint64(next), uint64(n.mu.status.HighWatermark), now)
	n.mu.observers[who] = o
}

func (n *Node) expireObserversLocked(now time.Time) {
	maps.DeleteFunc(n.mu.observers, func(_ Identity, o observerProgress) bool { return now.Sub(o.lastContact) > observerSessionTimeout })
}

// listObservers returns the observers that have fetched recently, for a Description.
func (n *Node) listObservers(now time.Time) (out []Replica) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.expireObserversLocked(now)
	for who, o := range n.mu.observers {
		out = append(out, Replica{Peer: Peer{Identity: who}, LogEnd: o.next, LastContact: o.lastContact, CaughtUp: o.caughtUp})
	}
	return out
}
