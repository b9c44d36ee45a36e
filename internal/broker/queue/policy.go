package queue

import (
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
)

// Policy is the configuration of one share group. It is immutable.
type Policy struct {
	LockDuration  time.Duration
	DeliveryLimit int16
	// LocksMax bounds the records that are acquired, whose acknowledgement is not committed yet, or
	// that wait for the dead-letter topic.
	LocksMax      int
	Renewable     bool
	ReadCommitted bool
	Reset         Reset

	// Backoff is how long a record sleeps after its first, second, ... delivery. The last one repeats.
	Backoff []time.Duration
	// WaitingMax bounds the records that are sleeping or blocked. At the bound no more are read.
	WaitingMax int
	Delays     bool // records may ask for a later delivery
	KeyOrder   bool

	DeadLetterTopic string // "" archives records without a copy
	CopyRecord      bool   // a dead letter has the key, value and headers of its record
	// Setters have chosen where records are copied to. A letter is written only while each may read its record.
	Setters []Setter
}

// A Setter is the client that has given a setting of a group its value.
type Setter struct {
	Setting   string
	Principal string
	Address   netip.Addr
}

// Reset is where a group begins in a partition of which it has no state: at the end by default.
type Reset struct {
	Earliest bool
	Age      time.Duration // if not 0, at the first record that is at most this old
}

// readsRecords reports whether admission must look inside batches.
func (p *Policy) readsRecords() bool { return p.Delays || p.KeyOrder }

func (p *Policy) backoff(deliveries int16) time.Duration {
	if deliveries <= 0 || len(p.Backoff) == 0 {
		return 0
	}
	return p.Backoff[min(int(deliveries), len(p.Backoff))-1]
}

// policyCache parses a group's configuration once for each metadata image.
type policyCache struct {
	last atomic.Pointer[cachedPolicy]
}

type cachedPolicy struct {
	image  *metadata.Image
	policy *Policy
}

func (c *policyCache) get(deps *Deps, group string) *Policy {
	img := deps.Image()
	last := c.last.Load()
	if last == nil || last.image != img {
		last = &cachedPolicy{img, deps.Policy(img.Config(metadata.ConfigResource{Type: metadata.ResourceGroup, Name: group}))}
		c.last.Store(last)
	}
	return last.policy
}
