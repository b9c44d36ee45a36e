package broker

import (
	"maps"
	"slices"
	"sync"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/control/quorum"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// bootstrapIDs is where the ids of controllers begin, downwards, that are known by address only.
const bootstrapIDs ids.NodeID = -2

// addressBook knows where controllers may be reached. The committed membership comes first. A
// configured address remains a candidate, because it may be the only way through a port mapping, or
// the only true one after all voters have moved at once.
type addressBook struct {
	configured map[ids.NodeID]string // without this node; never changed
	contacts   []ids.NodeID          // the keys of configured, in the order of the settings

	mu struct { // leaf
		sync.Mutex
		learned quorum.Addresses
		// named and answered are, on a broker-only node, where a leader was said to be and where it
		// responded. The latter may be a load balancer's, and lead to another node the next time.
		named, answered map[ids.NodeID]string
		reached         map[ids.NodeID]string // the candidate that worked last
	}
}

func newAddressBook(cfg *config.Broker) *addressBook {
	a := &addressBook{configured: make(map[ids.NodeID]string)}
	a.mu.named, a.mu.answered, a.mu.reached = make(map[ids.NodeID]string), make(map[ids.NodeID]string), make(map[ids.NodeID]string)
	for _, v := range cfg.Voters {
		if v.ID != cfg.NodeID {
			a.configured[v.ID], a.contacts = v.Address(), append(a.contacts, v.ID)
		}
	}
	for i, address := range cfg.Bootstrap {
		id := bootstrapIDs - ids.NodeID(i)
		a.configured[id], a.contacts = address, append(a.contacts, id)
	}
	return a
}

// learn takes what the quorum knows now.
func (a *addressBook) learn(learned quorum.Addresses) {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.mu.reached, func(node ids.NodeID, _ string) bool { return learned.Voters[node] != a.mu.learned.Voters[node] })
	a.mu.learned = learned
}

// leaderFound notes what a broker-only node has heard of a leader that is not configured by its id.
func (a *addressBook) leaderFound(leader ids.NodeID, at string, answered ids.NodeID) {
	if _, configured := a.configured[leader]; configured || answered == leader {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if at != "" {
		a.mu.named[leader] = at
	}
	if address, ok := a.configured[answered]; ok {
		a.mu.answered[leader] = address
	}
}

// candidates returns the distinct addresses of a controller, the most likely first. The one that a
// node reports for itself is last: it may be a second node that has the same id by mistake.
func (a *addressBook) candidates(node ids.NodeID) (addresses []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	trusted := []string{a.mu.learned.Voters[node], a.configured[node], a.mu.named[node], a.mu.answered[node]}
	if last := a.mu.reached[node]; slices.Contains(trusted, last) {
		trusted = slices.Insert(trusted, 0, last)
	}
	for _, address := range append(trusted, a.mu.learned.Reported[node]) {
		if address != "" && !slices.Contains(addresses, address) {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

func (a *addressBook) reached(node ids.NodeID, address string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.mu.reached[node] = address
}

// certain returns the address of a voter if all sources agree on it. Only there does a refused
// connection prove that the voter's process has exited.
func (a *addressBook) certain(node ids.NodeID) (string, bool) {
	addresses := a.candidates(node)
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, votes := a.mu.learned.Voters[node]; !votes || len(addresses) != 1 {
		return "", false
	}
	return addresses[0], true
}

// voters returns the voters that this node knows of. The settings
// count only until it has learned the voters, because they may name some that were removed.
func (a *addressBook) voters() []ids.NodeID {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.mu.learned.Voters) == 0 {
		return slices.DeleteFunc(slices.Clone(a.contacts), func(id ids.NodeID) bool { return id < 0 })
	}
	return slices.Collect(maps.Keys(a.mu.learned.Voters))
}
