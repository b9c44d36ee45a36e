package handler

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/coordinator/share"
	"github.com/moldau/moldau/internal/broker/queue"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// What the APIs of share groups have in common.

var errSharesOff = fmt.Errorf("share groups need share.version 1; run moldau cluster upgrade: %w", kerr.UnsupportedVersion)

// checkShares returns why share groups are not served, or nil.
func (h *Handlers) checkShares() error {
	if h.Image().Features()[metadata.ShareFeature] == 0 {
		return errSharesOff
	}
	return nil
}

// needShareTopic begins to create the share coordinator's topic, if it does not exist.
func (h *Handlers) needShareTopic(x *server.Exchange) {
	if _, ok := h.Image().Topic(share.Topic); !ok {
		h.createOnDemand(x, share.Topic)
	}
}

// shareMemberBytesMax is the length of a UUID as text.
const shareMemberBytesMax = 36

// checkShareMember checks what every request of a member has.
func (h *Handlers) checkShareMember(a *access, group, member *string) error {
	if err := h.checkShares(); err != nil {
		return err
	}
	if group == nil {
		return fmt.Errorf("the group id is null: %w", kerr.InvalidRequest)
	}
	if err := a.check(acl.Read, acl.Group, *group); err != nil {
		return err
	}
	if member == nil || *member == "" || len(*member) > shareMemberBytesMax {
		return fmt.Errorf("a member id must have 1 to %d characters: %w", shareMemberBytesMax, kerr.InvalidRequest)
	}
	return nil
}

// checkSharePartition returns why a client may not read a partition, or nil.
func (h *Handlers) checkSharePartition(a *access, id queue.PartitionID) error {
	t, ok := h.Image().TopicByID(id.Topic)
	if !ok {
		return fmt.Errorf("there is no topic with id %s: %w", id.Topic, kerr.UnknownTopicID)
	}
	return a.check(acl.Read, acl.Topic, t.Name)
}

// ackBatch has the fields that the acknowledgement batches of both APIs have.
type ackBatch struct {
	first, last int64
	types       []int8
}

// appendAcks adds one batch of a request, as one Ack for each run of a type.
func appendAcks(acks []queue.Ack, b ackBatch, mayRenew bool) ([]queue.Ack, error) {
	first, last := ids.Offset(b.first), ids.Offset(b.last)
	switch {
	case first < 0 || first > last, len(acks) > 0 && first < acks[len(acks)-1].Last:
		return nil, fmt.Errorf("the acknowledgement of offsets %d to %d is out of order: %w", first, last, kerr.InvalidRequest)
	case len(b.types) != 1 && int64(len(b.types))-1 != b.last-b.first:
		return nil, fmt.Errorf("offsets %d to %d have %d acknowledgement types: %w", first, last, len(b.types), kerr.InvalidRequest)
	}
	for i, t := range b.types {
		typ, offset := queue.AckType(t), first+ids.Offset(i)
		switch {
		case typ < queue.Gap || typ > queue.Renew || typ == queue.Renew && !mayRenew:
			return nil, fmt.Errorf("acknowledgement type %d is not valid in this request: %w", t, kerr.InvalidRequest)
		case i > 0 && t == b.types[i-1]:
			acks[len(acks)-1].Last = offset
		default:
			acks = append(acks, queue.Ack{First: offset, Last: offset, Type: typ})
		}
	}
	acks[len(acks)-1].Last = last
	return acks, nil
}

// acknowledgement is what a request says of one partition, and what has become of it.
type acknowledgement struct {
	id     queue.PartitionID
	acks   []queue.Ack
	err    error
	commit *queue.Commit
}

func (k *acknowledgement) add(b ackBatch, mayRenew bool) {
	if k.err == nil {
		k.acks, k.err = appendAcks(k.acks, b, mayRenew)
	}
}

// acknowledge applies the acknowledgements that are valid and allowed. It does not wait.
func (h *Handlers) acknowledge(a *access, s *queue.Session, all []acknowledgement) {
	for i := range all {
		k := &all[i]
		if k.err == nil {
			k.err = h.checkSharePartition(a, k.id)
		}
		if k.err == nil && len(k.acks) > 0 {
			k.commit, k.err = s.Acknowledge(k.id, k.acks)
		}
	}
}

// ackTimeout is how long a response waits for acknowledgements to be committed. It outlasts a
// failover of the share coordinator, and is below clients' request timeouts.
const ackTimeout = 10 * time.Second

// awaitCommits gives each acknowledgement its result.
func awaitCommits(x *server.Exchange, all []acknowledgement) {
	if len(all) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(x.Context(), ackTimeout)
	defer cancel()
	for i := range all {
		if k := &all[i]; k.err == nil {
			k.err = k.commit.Wait(ctx)
		}
	}
}

// shareLeader returns the leader that a client should ask instead, after one of these errors.
// The first is the partition's own. With that Kafka leaves the leader at 0, where franz-go then
// moves the partition until its leader really changes.
func (h *Handlers) shareLeader(x *server.Exchange, hints *leaderHints, id queue.PartitionID, codes ...int16) (leader, epoch int32) {
	for _, c := range codes {
		if c != kerr.NotLeaderForPartition.Code && c != kerr.FencedLeaderEpoch.Code {
			continue
		}
		if known := hints.leaderOf(h, x, c, "", id.Topic, id.Partition); known.Known {
			return int32(known.ID), int32(known.Epoch)
		}
		return -1, -1
	}
	if codes[0] != 0 {
		return -1, -1
	}
	return 0, 0 // what Kafka sends if there is no error
}

// outcome returns the code and the message of err, which may be nil.
func (t *errorMessageBudget) outcome(err error) (int16, *string) {
	if err == nil {
		return 0, nil
	}
	return code(err), t.message(err)
}
