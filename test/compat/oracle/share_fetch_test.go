package oracle

import (
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The types of acknowledgements.
const (
	gap int8 = iota
	accept
	release
	reject
	renew
)

type ackBatch = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch

func ack(first, last int64, types ...int8) ackBatch {
	return ackBatch{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}
}

// A worker is a member of a share group that reads partition 0 of one topic. Its requests have
// consecutive session epochs, and share a connection, since a session ends with that.
type worker struct {
	s                    *suite
	version              int16
	group, topic, member string
	epoch                int32
}

// newQueue creates a group, and a topic of the same name with three batches of three records, and
// returns the first member. configs are the group's.
func (s *suite) newQueue(version int16, name string, configs ...string) *worker {
	s.make(name, 1, "retention.ms", "-1")
	for range 3 {
		s.quiet(at(9, s.produceTo(name, simple(3).encode())))
	}
	s.newShareGroup(name, configs...)
	return s.newWorker(version, name, name, "member-1")
}

func (s *suite) newWorker(version int16, group, topic, member string) *worker {
	s.awaitShares(group, member, 0, topic)
	conn := dial(s.t, s.address)
	s.t.Cleanup(func() { conn.Close() })
	s.sessions[[2]string{s.topic(group), member}] = conn
	return &worker{s: s, version: version, group: group, topic: topic, member: member}
}

// sessionOf returns the connection of the worker that a request is from, or nil.
func (s *suite) sessionOf(req kmsg.Request) net.Conn {
	var group, member *string
	switch r := req.(type) {
	case *kmsg.ShareFetchRequest:
		group, member = r.GroupID, r.MemberID
	case *kmsg.ShareAcknowledgeRequest:
		group, member = r.GroupID, r.MemberID
	case *kmsg.GetTelemetrySubscriptionsRequest, *kmsg.PushTelemetryRequest:
		group, member = &telemetrySession[0], &telemetrySession[1]
	}
	if group == nil || member == nil {
		return nil
	}
	conn := s.sessions[[2]string{*group, *member}]
	if conn != nil {
		conn.SetDeadline(time.Now().Add(answerTimeout))
	}
	return conn
}

// fetchAt waits for records.
func (w *worker) fetchAt(epoch, records int32, acks ...ackBatch) *kmsg.ShareFetchRequest {
	var p kmsg.ShareFetchRequestTopicPartition
	for _, a := range acks {
		p.AcknowledgementBatches = append(p.AcknowledgementBatches, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch(a))
	}
	return &kmsg.ShareFetchRequest{
		Version: w.version, GroupID: new(w.s.topic(w.group)), MemberID: new(w.member), ShareSessionEpoch: epoch,
		MaxWaitMillis: 15_000, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: records, BatchSize: 500,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: w.s.ids[w.topic], Partitions: []kmsg.ShareFetchRequestTopicPartition{p}}},
	}
}

func (w *worker) fetch(records int32, acks ...ackBatch) *kmsg.ShareFetchRequest {
	w.epoch++
	return w.fetchAt(w.epoch-1, records, acks...)
}

// take fetches until it gets records, and records that exchange unless what is empty.
func (w *worker) take(what string, records int32, changes ...func(*kmsg.ShareFetchRequest)) {
	s := w.s
	s.t.Helper()
	s.until("records for "+w.member+" of "+w.group, func() bool {
		req := w.fetch(records)
		req.MaxWaitMillis = 100
		for _, change := range changes {
			change(req)
		}
		resp := s.quiet(req).(*kmsg.ShareFetchResponse)
		if len(resp.Topics) == 0 || len(resp.Topics[0].Partitions[0].AcquiredRecords) == 0 {
			return false
		}
		if what != "" {
			s.add(req.Key(), fmt.Sprintf("v%d valid: %s", w.version, what), s.d.dump(resp))
		}
		return true
	})
}

// poll is a fetch that expects no records.
func (w *worker) poll(acks ...ackBatch) *kmsg.ShareFetchRequest {
	req := w.fetch(9, acks...)
	req.MaxWaitMillis = 20
	return req
}

func (w *worker) acknowledgeAt(epoch int32, acks ...ackBatch) *kmsg.ShareAcknowledgeRequest {
	req := &kmsg.ShareAcknowledgeRequest{Version: w.version, GroupID: new(w.s.topic(w.group)), MemberID: new(w.member), ShareSessionEpoch: epoch}
	if acks != nil {
		req.Topics = []kmsg.ShareAcknowledgeRequestTopic{
			{TopicID: w.s.ids[w.topic], Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: acks}}},
		}
	}
	return req
}

func (w *worker) acknowledge(acks ...ackBatch) *kmsg.ShareAcknowledgeRequest {
	w.epoch++
	return w.acknowledgeAt(w.epoch-1, acks...)
}

func (w *worker) leave() {
	w.s.quiet(w.acknowledgeAt(-1))
	w.s.quiet(w.s.shareBeat(w.group, w.member, -1))
}

func (s *suite) shareSessions(v int16) {
	w := s.newQueue(v, fmt.Sprint("shses", v))
	s.bad(v, "no session", w.fetchAt(1, 9))
	s.bad(v, "no session", w.acknowledgeAt(1, ack(0, 0, accept)))
	s.bad(v, "closing no session", w.fetchAt(-1, 9))
	s.bad(v, "closing no session", w.acknowledgeAt(-1))
	s.bad(v, "opening a session", w.acknowledgeAt(0))
	s.bad(v, "acknowledgements in the first request", w.fetchAt(0, 9, ack(0, 0, accept)))
	for _, c := range []struct {
		what          string
		group, member *string
	}{{"no group id", nil, new("m")}, {"no member id", new("g"), nil}, {"an empty member id", new("g"), new("")}} {
		s.bad(v, c.what, &kmsg.ShareFetchRequest{GroupID: c.group, MemberID: c.member})
		s.bad(v, c.what, &kmsg.ShareAcknowledgeRequest{GroupID: c.group, MemberID: c.member, ShareSessionEpoch: 1})
	}

	w.take("opening a session", 9)
	s.good(v, "all records are locked", w.poll())
	for i, epoch := range []int32{w.epoch - 1, w.epoch + 1, -2} {
		what := []string{"an old", "a future", "a negative"}[i] + " session epoch"
		s.bad(v, what, w.fetchAt(epoch, 9))
		s.bad(v, what, w.acknowledgeAt(epoch, ack(0, 0, accept)))
	}
	s.good(v, "nothing", w.acknowledge())
	w.epoch = 0
	s.good(v, "opening the session again", w.poll())
	s.good(v, "a record of the session before", w.acknowledge(ack(0, 0, accept)))
	s.good(v, "closing the session", w.acknowledgeAt(-1, ack(1, 2, accept)))
	s.bad(v, "a closed session", w.fetch(9))

	w.epoch = 0
	w.take("what closing has released", 9)
	closing := w.fetchAt(-1, 0, ack(3, 8, accept))
	closing.MaxWaitMillis = 0
	s.good(v, "closing the session", closing)

	w.epoch = 0
	unknownTopic := w.poll()
	unknownTopic.Topics[0].TopicID = unknownTopicID
	s.bad(v, "an unknown topic", unknownTopic)
	unknownAck := w.acknowledge(ack(0, 0, accept))
	unknownAck.Topics[0].TopicID = unknownTopicID
	s.bad(v, "an unknown topic", unknownAck)
	w.epoch = 0
	unknownPartition := w.poll()
	unknownPartition.Topics[0].Partitions[0].Partition = 7
	s.bad(v, "an unknown partition", unknownPartition)
	unknownAck = w.acknowledge(ack(0, 0, accept))
	unknownAck.Topics[0].Partitions[0].Partition = 7
	s.bad(v, "an unknown partition", unknownAck)
	w.leave()
}

func (s *suite) shareDeliveries(v int16) {
	g := fmt.Sprint("shdel", v)
	w := s.newQueue(v, g)
	other := s.newWorker(v, g, g, "member-2")
	w.take("one batch", 3)
	other.take("the next batch for another member, though it asks for less", 2)
	s.good(v, "accepting a batch, and the last one", w.fetch(3, ack(0, 2, accept)))
	s.good(v, "a type for each record", w.acknowledge(ack(6, 8, accept, release, reject)))
	other.take("a released record", 9)
	s.good(v, "two batches of acknowledgements", other.acknowledge(ack(3, 5, release), ack(7, 7, gap)))
	w.take("a released batch", 9)
	s.good(v, "accepting the rest", w.poll(ack(3, 5, accept)))
	s.good(1, fmt.Sprintf("all is finished by v%d", v), s.shareOffsetsOf(g, ""))

	s.quiet(at(9, s.produceTo(g, simple(2).encode())))
	forget := w.poll()
	forget.Topics, forget.ForgottenTopicsData = nil, []kmsg.ShareFetchRequestForgottenTopicsData{{TopicID: s.ids[g], Partitions: []int32{0}}}
	s.good(v, "forgetting the partition", forget)
	other.take("a partition of the session, and a batch above MaxBytes", 9, func(r *kmsg.ShareFetchRequest) { r.Topics, r.MaxBytes = nil, 1 })
	w.leave()
	other.leave()
}

func (s *suite) shareAcknowledgementsRefused(v int16) {
	g := fmt.Sprint("shack", v)
	w := s.newQueue(v, g)
	other := s.newWorker(v, g, g, "member-2")
	w.take("", 6)
	other.take("", 3)
	s.quiet(w.acknowledge(ack(4, 4, accept)))
	for _, c := range []struct {
		what string
		acks []ackBatch
	}{
		{"repeated", []ackBatch{ack(4, 4, accept)}},
		{"releasing what is accepted", []ackBatch{ack(4, 4, release)}},
		{"of another member", []ackBatch{ack(6, 8, accept)}},
		{"partly of another member", []ackBatch{ack(0, 2, accept), ack(6, 8, accept)}},
		{"not delivered", []ackBatch{ack(20, 21, accept)}},
		{"out of order", []ackBatch{ack(3, 3, accept), ack(0, 2, accept)}},
		{"overlapping", []ackBatch{ack(0, 2, accept), ack(1, 3, accept)}},
		{"overlapping by one", []ackBatch{ack(0, 1, accept), ack(1, 2, accept)}},
		{"backwards", []ackBatch{ack(2, 0, accept)}},
		{"no type", []ackBatch{ack(0, 2)}},
		{"too few types", []ackBatch{ack(0, 2, accept, accept)}},
		{"an unknown type", []ackBatch{ack(0, 2, 5)}},
		{"a negative type", []ackBatch{ack(0, 2, -1)}},
		{"a renewal that is not announced", []ackBatch{ack(0, 2, renew)}},
	} {
		s.bad(v, "acknowledgement: "+c.what, w.acknowledge(c.acks...))
		s.bad(v, "acknowledgement: "+c.what, w.poll(c.acks...))
	}
	s.good(v, "what the refused ones have left alone", w.acknowledge(ack(0, 2, accept), ack(3, 3, release)))
	s.bad(v, "stale: finished, and below the start offset", w.acknowledge(ack(0, 2, accept)))
	s.bad(v, "stale: released", w.acknowledge(ack(3, 3, accept)))
	other.take("", 1)
	s.bad(v, "stale: delivered to another member", w.acknowledge(ack(3, 3, accept)))
	w.leave()
	other.leave()
}

func (s *suite) shareAcquireModes() {
	w := s.newQueue(2, "shmode")
	limited := func(r *kmsg.ShareFetchRequest) { r.ShareAcquireMode, r.BatchSize = 1, r.MaxRecords }
	w.take("record limit: part of a batch", 2, limited)
	w.take("record limit: the rest of that batch", 1, limited)
	w.take("record limit: more than a batch", 4, limited)
	s.good(2, "part of what a limit has acquired", w.acknowledge(ack(0, 0, accept), ack(1, 1, release)))
	w.take("record limit: a released record", 1, limited)
	w.leave()
}

func (s *suite) shareRenewals() {
	renewal := func(req *kmsg.ShareAcknowledgeRequest) kmsg.Request {
		req.IsRenewAck = true
		return req
	}
	w := s.newQueue(2, "shrenew", "share.record.lock.duration.ms", "45000")
	w.take("a group's own lock duration", 9)
	s.good(2, "renewing some, accepting one", renewal(w.acknowledge(ack(0, 2, renew, accept, renew))))
	s.bad(2, "renewing what is accepted", renewal(w.acknowledge(ack(1, 1, renew))))
	req := w.fetch(0, ack(3, 5, renew))
	req.IsRenewAck, req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.BatchSize = true, 0, 0, 0, 0
	s.good(2, "renewing", req)
	s.good(2, "accepting what is renewed", w.acknowledge(ack(3, 5, accept)))
	req = w.fetch(9, ack(6, 8, renew))
	req.IsRenewAck = true
	s.bad(2, "renewing and fetching", req)
	w.leave()

	w = s.newQueue(2, "shnorenew", "share.renew.acknowledge.enable", "false")
	w.take("", 9)
	s.bad(2, "renewing in a group that forbids it", renewal(w.acknowledge(ack(0, 2, renew))))
	w.leave()
}

func (s *suite) shareDeliveryLimit() {
	w := s.newQueue(2, "shlimit", "share.delivery.count.limit", "2")
	w.take("", 9)
	s.quiet(w.acknowledge(ack(0, 2, release), ack(3, 8, accept)))
	w.take("the last attempt", 9)
	s.good(2, "releasing at the last attempt", w.acknowledge(ack(0, 2, release)))
	s.good(2, "after the last attempt", w.poll())
	s.good(1, "after the last attempt", s.shareOffsetsOf("shlimit", ""))
	w.leave()
}

// sharePortions releases every record until it reaches the delivery limit, and records only which
// records each fetch has acquired.
func (s *suite) sharePortions() {
	for _, limit := range []int16{3, 5, 8} {
		w := s.newQueue(2, fmt.Sprint("shpart", limit), "share.delivery.count.limit", fmt.Sprint(limit))
		s.quiet(at(9, s.produceTo(w.topic, simple(7).encode())))
		var lines []line
		for left := 16 * int64(limit); left > 0; {
			var acks []ackBatch
			fetched := line{path: fmt.Sprintf("Fetches[%d]", len(lines))}
			for _, r := range w.acquire(500) {
				acks = append(acks, ack(r.FirstOffset, r.LastOffset, release))
				fetched.fields = append(fetched.fields, field{fmt.Sprint("Range", len(acks)), fmt.Sprintf("%d-%d/%d", r.FirstOffset, r.LastOffset, r.DeliveryCount)})
				left -= r.LastOffset - r.FirstOffset + 1
			}
			s.quiet(w.acknowledge(acks...))
			lines = append(lines, fetched)
		}
		s.add(kmsg.ShareFetch.Int16(), fmt.Sprintf("v2 valid: the portions of %d attempts", limit), lines)
		w.leave()
	}
}

// acquire fetches until it gets records.
func (w *worker) acquire(records int32) (acquired []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord) {
	w.s.until("records for "+w.member+" of "+w.group, func() bool {
		req := w.fetch(records)
		req.MaxWaitMillis = 100
		if resp := w.s.quiet(req).(*kmsg.ShareFetchResponse); len(resp.Topics) > 0 {
			acquired = resp.Topics[0].Partitions[0].AcquiredRecords
		}
		return len(acquired) > 0
	})
	return acquired
}

func (s *suite) shareNothingAcknowledged() {
	const g = "shfresh"
	w := s.newQueue(2, g)
	w.take("", 3)
	s.good(1, "nothing is acknowledged", s.shareOffsetsOf(g, ""))
	req := w.poll()
	req.MaxBytes = 0
	s.good(2, "at most 0 bytes", req)
	s.quiet(w.acknowledge(ack(0, 0, release)))
	s.good(1, "one record is released", s.shareOffsetsOf(g, ""))
	w.leave()
}
