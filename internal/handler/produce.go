package handler

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/ids"
	"github.com/moldau/moldau/internal/partition"
	"github.com/moldau/moldau/internal/record"
	"github.com/moldau/moldau/internal/server"
	"github.com/moldau/moldau/internal/wire"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Produce: v3-v13; v0-v2 are advertised, because librdkafka turns features off
// otherwise (KAFKA-18659), and refused
//
//	v5 log start offset; v7 zstd (KIP-110); v8 record errors (KIP-467); v9 flexible;
//	v10 current leader (KIP-951); v11 TRANSACTION_ABORTABLE; v12 implicit transaction partitions (KIP-890); v13 topic ids (KIP-516)
//
// The batches are validated, stamped and written here, on the connection's goroutine.
// With acks=all the answer is complete but for the error codes when it begins to
// wait, and the connection goes on meanwhile.
//
// Gaps: transactional batches answer as for a partition that is in no transaction.
func init() {
	register(kmsg.Produce, 0, 13, produce,
		"versions 0 to 2 are advertised, because clients disable features otherwise, but rejected; transactional batches are rejected")
	lookup(registry, int16(kmsg.Produce)).ServedFirst = 3
}

func produce(h *Handlers, x *server.Exchange) {
	req, err := wire.ReadProduceRequest(x.Version, x.Body)
	if err != nil {
		x.Close(fmt.Errorf("cannot decode Produce v%d request: %w", x.Version, err))
		return
	}
	c := h.produceCalls.get(h)
	c.begin(x)
	h.appendAll(c, &req)
	if req.Acks == 0 {
		c.endUnanswered()
		return
	}
	c.await(time.Duration(req.TimeoutMs) * time.Millisecond)
}

// toldBytesMax is how long an answer may get with what is wrong in words. From there on it has the codes alone: a request may name
// one partition thousands of times, each with a thousand records that are refused.
const toldBytesMax = 1 << 20

// appendAll appends every batch of the request and encodes the answer as it goes.
func (h *Handlers) appendAll(c *produceCall, req *wire.ProduceRequest) {
	forgetRefused(c.x.Conn)
	whole := refuseProduce(req)
	body := wire.AppendProduceResponse(c.x.Buffer(), req.Version, req.TopicCount())
	now := time.Now().UnixMilli()
	for topics := req.Topics(); topics.Next(); {
		body = wire.AppendProduceTopic(body, req.Version, topics.Name, topics.ID, topics.PartitionCount)
		c.sync = req.Acks == partition.AcksAll && req.TopicCount() == 1 && topics.PartitionCount == 1 && c.x.Alone()
		for parts := topics.Partitions(); parts.Next(); {
			out := wire.ProducePartitionResponse{Partition: parts.Partition, BaseOffset: -1, LogAppendTimeMs: -1, LogStartOffset: -1}
			err := whole
			if err == nil {
				err = h.appendFound(c, req, &topics, &parts, now, len(body), &out)
			}
			if err != nil {
				h.refusePartition(c, err, &out)
				noteRefused(c.x.Conn, &topics, &parts, out.ErrorCode)
				if len(body) > toldBytesMax {
					out.ErrorMessage, out.RecordErrors = "", nil
				}
				if out.ErrorCode == kerr.NotLeaderForPartition.Code {
					out.CurrentLeader = c.hints.leaderOf(h, c.x, out.ErrorCode, string(topics.Name), topics.ID, parts.Partition)
				}
			}
			body = wire.AppendProducePartition(body, req.Version, &out)
		}
		body = wire.AppendProduceTopicEnd(body, req.Version)
	}
	c.end = len(body)
	c.body = wire.AppendProduceResponseEnd(body, req.Version, 0, c.hints.nodes)
}

// refuseProduce finds what makes every partition of a request fail.
func refuseProduce(req *wire.ProduceRequest) error {
	if req.Acks < partition.AcksAll || req.Acks > 1 {
		return fmt.Errorf("acks is %d, must be 0, 1 or -1: %w", req.Acks, kerr.InvalidRequiredAcks)
	}
	if req.TransactionalID != nil {
		return nil
	}
	for topics := req.Topics(); topics.Next(); {
		for parts := topics.Partitions(); parts.Next(); {
			if b, _, err := record.First(parts.Records); err == nil && b.Attributes().Transactional() {
				return fmt.Errorf("the request has a transactional batch but no transactional id: %w", kerr.TransactionalIDAuthorizationFailed)
			}
		}
	}
	return nil
}

// appendFound appends the batch of the partition at hand, where this broker leads that. Only the search is repeated: a batch
// that was stamped looks as if its producer had chosen LogAppendTime.
func (h *Handlers) appendFound(c *produceCall, req *wire.ProduceRequest, t *wire.ProduceTopics, p *wire.ProducePartitions, now int64, at int, out *wire.ProducePartitionResponse) error {
	found, err := h.findWritable(c.x.ClientID, t, p.Partition, req.Acks)
	if c.again.caughtUp(h, c.x, err) {
		found, err = h.findWritable(c.x.ClientID, t, p.Partition, req.Acks)
	}
	if err == nil {
		err = inTurn(c.x.Conn, t, p, found.Log())
	}
	if err != nil {
		return err
	}
	return appendOne(c, found, req, p.Records, now, at, out)
}

// findWritable finds a partition that this broker leads and the client may write to: not one of a topic that
// belongs to the brokers, unless it says that it is an admin client (error 17).
func (h *Handlers) findWritable(clientID string, t *wire.ProduceTopics, number int32, acks int16) (*partition.Partition, error) {
	var p *partition.Partition
	var err error
	if t.Name != nil {
		p, err = h.Partitions.ByName(t.Name, number)
	} else {
		p, err = h.Partitions.ByID(t.ID, number)
	}
	if err == nil && isInternal(p.TopicPartition().Topic) && clientID != adminClientID {
		return nil, fmt.Errorf("clients cannot produce to internal topic %s: %w", p.TopicPartition().Topic, kerr.InvalidTopicException)
	}
	if err == nil {
		err = p.Writable()
	}
	if err == nil && acks == partition.AcksAll {
		err = h.deserted(p)
	}
	return p, err
}

// adminClientID is the client id with which Kafka's own tools may write to internal topics.
const adminClientID = "__admin_client"

// appendOne appends the batch of one partition. at is where the partition's answer will
// stand in the body.
func appendOne(c *produceCall, p *partition.Partition, req *wire.ProduceRequest, records []byte, now int64, at int, out *wire.ProducePartitionResponse) error {
	policy := p.Policy()
	c.limits = record.Limits{
		MaxMessageBytes:      policy.MaxMessageBytes,
		SegmentBytes:         policy.SegmentBytes,
		Now:                  now,
		TimestampBeforeMaxMs: policy.TimestampBeforeMaxMs,
		TimestampAfterMaxMs:  policy.TimestampAfterMaxMs,
		LogAppendTime:        policy.LogAppendTime,
		Compact:              policy.Compact,
		ProduceVersion:       req.Version,
		Sums:                 c.x.Sums(),
		Budget:               c.x,
	}
	batch, invalid := record.Validate(records, &c.limits)
	if invalid != nil {
		for _, r := range invalid.Records {
			out.RecordErrors = append(out.RecordErrors, wire.ProduceRecordError{Index: r.Index, Message: r.Message})
		}
		if !oneBatch(records) || req.Version < zstdSince && code(invalid) == kerr.UnsupportedCompressionType.Code {
			return invalid // Kafka finds these before it asks the log
		}
		return refusedAtLog(p, invalid, out)
	}
	if batch.Attributes().Transactional() {
		return refusedAtLog(p, noTransaction(req.Version), out)
	}
	if policy.Recompress {
		if batch, invalid = batch.Recompress(policy.Codec, policy.Level, &c.limits); invalid != nil {
			return refusedAtLog(p, invalid, out)
		}
	}
	write := (*partition.Partition).AppendAsLeader
	if c.sync {
		write = (*partition.Partition).AppendAndSync
	}
	appended, err := write(p, batch, req.Acks)
	if err != nil {
		return refusedAtLog(p, err, out)
	}
	out.BaseOffset, out.LogStartOffset = appended.BaseOffset, appended.LogStart
	if policy.LogAppendTime {
		out.LogAppendTimeMs = appended.TimestampMs
	}
	if req.Acks == partition.AcksAll {
		c.acks = append(c.acks, ack{call: c, partition: p, end: appended.LastOffset + 1, epoch: appended.Epoch, at: at})
	}
	return nil
}

// oneBatch tells whether records is exactly one whole batch of magic 2.
func oneBatch(records []byte) bool {
	b, rest, err := record.First(records)
	return err == nil && len(rest) == 0 && b.Magic() == 2
}

// zstdSince is the first version whose clients know zstd (KIP-110).
const zstdSince = 7

// noTransaction is the error of a batch for a partition that is not in a transaction.
func noTransaction(version int16) error {
	err := kerr.InvalidTxnState
	if version >= 11 {
		err = kerr.TransactionAbortable
	}
	return fmt.Errorf("the partition is not in an ongoing transaction: %w", err)
}

// refusedAtLog gives an error the log start offset where Kafka does: where the log
// itself judged the batch, not its size, its checksum or the partition.
func refusedAtLog(p *partition.Partition, err error, out *wire.ProducePartitionResponse) error {
	switch code(err) {
	case kerr.RecordListTooLarge.Code, kerr.MessageTooLarge.Code, kerr.CorruptMessage.Code,
		kerr.NotLeaderForPartition.Code, kerr.UnknownTopicOrPartition.Code, kerr.KafkaStorageError.Code:
	default:
		out.LogStartOffset = p.Log().StartOffset()
	}
	return err
}

// refusePartition fills in an error.
func (h *Handlers) refusePartition(c *produceCall, err error, out *wire.ProducePartitionResponse) {
	out.ErrorCode = code(err)
	if software, _ := c.x.Conn.Software(); software != "librdkafka" { // from 2.4 on it frees the message before the application asks for it
		out.ErrorMessage = err.Error()
	}
	if c.failed == nil {
		c.failed = err
	}
	if out.ErrorCode == kerr.UnknownServerError.Code {
		h.Logger.Error("produce failed", "peer", c.x.Conn.RemoteAddr(), "partition", out.Partition, "err", err)
	}
}

// produceCall is one produce request from its first append to its answer.
type produceCall struct {
	h      *Handlers
	x      *server.Exchange
	acks   []ack  // what an answer with acks=all waits for; set before await, then fixed
	body   []byte // the encoded answer, with the error codes of success where acks wait
	end    int    // of the topics in body
	hints  leaderHints
	again  secondLook
	failed error         // the first one, for acks=0, which can only close the connection
	sync   bool          // a sync that the one batch of the request waits for is done here
	limits record.Limits // of the partition at hand: here so that it costs no allocation
	timer  *time.Timer
	armed  bool      // the timer runs; set before the call is shared
	until  time.Time // when the client's patience ends; set before the call is shared

	// mu guards how the wait ends.
	mu struct {
		sync.Mutex
		pending  int // acks not told yet, and one for await itself
		finished bool
		lost     bool // a partition is led by others since its batch was appended
		expired  bool // acks may still hold pointers into this call: it is not reused
	}
}

// produceCallPool keeps calls that nothing points to any more.
type produceCallPool struct{ calls sync.Pool }

func (p *produceCallPool) get(h *Handlers) *produceCall {
	if c, ok := p.calls.Get().(*produceCall); ok {
		return c
	}
	c := &produceCall{h: h}
	c.timer = time.AfterFunc(time.Hour, c.lookAgain)
	c.timer.Stop()
	return c
}

func (c *produceCall) begin(x *server.Exchange) {
	c.x, c.failed, c.body, c.armed = x, nil, nil, false
	c.again = secondLook{}
	c.acks, c.hints.nodes = c.acks[:0], c.hints.nodes[:0]
	c.mu.pending, c.mu.finished, c.mu.lost, c.mu.expired = 0, false, false, false
}

// endUnanswered ends a request with acks=0: there is no answer, and an error closes
// the connection, for the client would never learn of it otherwise.
func (c *produceCall) endUnanswered() {
	x, failed := c.x, c.failed
	c.recycle()
	if failed != nil {
		x.Close(fmt.Errorf("a produce request with acks=0 failed: %w", failed))
		return
	}
	x.NoReply()
}

// await answers as soon as every append is committed: before it returns where they are.
func (c *produceCall) await(timeout time.Duration) {
	c.mu.pending = len(c.acks) + 1
	for i := range c.acks {
		c.acks[i].partition.WhenCommitted(c.acks[i].end, c.acks[i].epoch, &c.acks[i])
	}
	c.mu.Lock()
	if c.mu.pending > 1 {
		c.x.Later()
		c.x.FreeBody()
		c.armed, c.until = true, time.Now().Add(timeout)
		c.timer.Reset(min(timeout, standingLook))
	}
	c.mu.pending--
	done := c.mu.pending == 0
	c.mu.finished = done
	c.mu.Unlock()
	if done {
		c.answer()
	}
}

// ack is one partition's part in the wait.
type ack struct {
	call      *produceCall
	partition *partition.Partition
	end       ids.Offset // one past the last offset of the batch
	at        int        // where the partition's answer stands in the body
	epoch     ids.LeaderEpoch
	told      bool // guarded by call.mu
	lost      bool // guarded by call.mu
}

// errorCodeAt is where the error code stands in a partition's answer, behind its index.
const errorCodeAt = 4

// Done tells that the batch is committed or will not be.
func (a *ack) Done(err error) {
	c := a.call
	c.mu.Lock()
	if c.mu.finished {
		c.mu.Unlock()
		return
	}
	a.told = true
	if err != nil {
		c.refuse(a, code(err))
		a.lost = code(err) == kerr.NotLeaderForPartition.Code
		c.mu.lost = c.mu.lost || a.lost
	}
	c.mu.pending--
	done := c.mu.pending == 0
	c.mu.finished = done
	c.mu.Unlock()
	if done {
		c.answer()
	}
}

// refuse turns the encoded success of a partition into an error: code, and no offsets.
// The fields up to the base offset have the same place in every version.
func (c *produceCall) refuse(a *ack, errorCode int16) {
	fixed := c.body[a.at+errorCodeAt : a.at+errorCodeAt : a.at+errorCodeAt+10]
	fixed = wire.AppendInt16(fixed, errorCode)
	wire.AppendInt64(fixed, int64(ids.NoOffset))
}

// lookAgain is called while the wait lasts, and ends it when the client's time is over, or when others may lead.
func (c *produceCall) lookAgain() {
	c.mu.Lock()
	if c.mu.finished {
		c.mu.Unlock()
		return
	}
	err, left := kerr.RequestTimedOut, time.Until(c.until)
	if c.h.succeeded() != nil && c.unattendedLocked() {
		err = kerr.NotLeaderForPartition
	} else if left > 0 {
		c.timer.Reset(min(left, standingLook))
		c.mu.Unlock()
		return
	}
	c.expireLocked(err)
	c.mu.Unlock()
	c.giveUp()
	c.answer()
}

// unattendedLocked tells that replicas do not come for a batch that the call waits for.
func (c *produceCall) unattendedLocked() bool {
	since := time.Now().Add(-unattendedAfter)
	return slices.ContainsFunc(c.acks, func(a ack) bool { return !a.told && a.partition.Unattended(since) })
}

// expireLocked answers with an error for the partitions that are not committed in time.
// Their batches are in the log and may be committed yet.
func (c *produceCall) expireLocked(err *kerr.Error) {
	c.mu.finished, c.mu.expired = true, true
	for i := range c.acks {
		if !c.acks[i].told {
			c.refuse(&c.acks[i], err.Code)
		}
	}
}

// giveUp has no partition keep the call until its batches are committed, which may take as long as an outage.
func (c *produceCall) giveUp() {
	for i := range c.acks {
		if a := &c.acks[i]; !a.told {
			a.partition.GiveUp(a.end, a)
		}
	}
}

// answer sends the body. Whoever set finished calls it, once.
func (c *produceCall) answer() {
	switch {
	case !c.mu.lost || c.x.Version < wire.ProduceLeaderHints:
	case c.armed:
		go c.answerLost() // who ends the wait is just taking over who leads, and has more to do
		return
	default:
		c.nameLeaders()
	}
	c.send()
}

func (c *produceCall) answerLost() {
	c.nameLeaders()
	c.send()
}

// nameLeaders puts who leads now into the answers of the partitions that were lost (KIP-951).
func (c *produceCall) nameLeaders() {
	c.h.catchUp(c.x)
	body := c.body[:c.end]
	for i := len(c.acks) - 1; i >= 0; i-- { // what stands before it stays where it is
		if a := &c.acks[i]; a.lost {
			tp := a.partition.TopicPartition()
			body = wire.InsertProduceLeader(body, a.at, c.hints.leaderOf(c.h, c.x, kerr.NotLeaderForPartition.Code, tp.Topic, ids.ZeroUUID, tp.Partition))
		}
	}
	c.body = wire.AppendProduceResponseEnd(body, c.x.Version, 0, c.hints.nodes)
}

func (c *produceCall) send() {
	x, body := c.x, c.body
	c.recycle()
	x.ReplyBody(body, nil)
}

// recycle returns the call to the pool unless a queue or the timer may still come back to it.
func (c *produceCall) recycle() {
	if c.mu.expired || c.armed && !c.timer.Stop() {
		return
	}
	clear(c.acks)
	c.x, c.body = nil, nil
	c.h.produceCalls.calls.Put(c)
}
