package handler

import (
	"errors"
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/partition"
	"github.com/twmb/franz-go/pkg/kerr"
)

// A broker whose session is over may lead no more without knowing: it is cut off from the controller, and clients still reach it. It goes on to
// serve what is committed. A write that waits for replicas that do not come is refused before its time is over, so that the client finds out who
// leads; where they come, it is the controller that is gone or slow. A client that finds no other leader sends it here again. Then it is refused
// before it is appended, for every copy would be committed once the replicas are back. What the broker remembers or where its log ends is another
// matter: a consumer that believes it goes back. So it refuses that, and the client asks others, where Apache Kafka answers.

const (
	// standingLook is how often a write that waits looks whether others may lead.
	standingLook = 500 * time.Millisecond
	// unattendedAfter is how long no replica has fetched where none comes. One that is well does so twice a second.
	unattendedAfter = 2 * time.Second
)

// succeeded returns an error where others may lead what this broker leads.
func (h *Handlers) succeeded() error {
	if h.Counts() {
		return nil
	}
	return fmt.Errorf("this broker's session with the controller has expired, so it may no longer be the leader: %w", kerr.NotLeaderForPartition)
}

// deserted returns an error for a write with acks=all that would wait in vain: one before it has, and is still not committed.
func (h *Handlers) deserted(p *partition.Partition) error {
	if p.GivenUp() && p.Unattended(time.Now().Add(-unattendedAfter)) {
		return h.succeeded()
	}
	return nil
}

// outOfRange returns the error of a read: that there is no such offset is known for sure by who leads.
func (h *Handlers) outOfRange(err error) error {
	if errors.Is(err, kerr.OffsetOutOfRange) {
		return errors.Join(h.succeeded(), err)
	}
	return err
}
