package handler

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// A producer sends batches without waiting for answers. If the first comes too early for the broker, those behind it wait for it to come again, though
// the log would take them from a producer that it has never heard of.
func TestBatchesBehindARefusedOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t)
		defer b.stop()
		c, other := b.dial(), b.dial()
		defer c.close()
		defer other.close()
		send := func(c *client, topic string, epoch ids.ProducerEpoch, sequence int32, want *kerr.Error) {
			t.Helper()
			req := produceRequest(9, 1, topic, from(7, epoch, sequence, "x"))
			wantCode(t, "produce", only(t, ask[*kmsg.ProduceResponse](c, req)).ErrorCode, want)
		}
		early := func(topic string) {
			t.Helper()
			send(c, topic, 0, 0, kerr.UnknownTopicOrPartition)
			b.create(topic, 1)
		}
		early("t")
		send(c, "t", 0, 2, kerr.OutOfOrderSequenceNumber)
		send(c, "t", 0, 1, kerr.OutOfOrderSequenceNumber)
		send(c, "t", 0, 0, nil)
		send(c, "t", 0, 1, nil)

		early("given-up")
		send(c, "given-up", 1, 5, nil)

		early("over-another-connection")
		send(other, "over-another-connection", 0, 1, nil)
		send(c, "over-another-connection", 0, 2, nil)

		early("answered-before")
		for range rejectedInFlight {
			c.produce("t", values("x"))
		}
		send(c, "answered-before", 0, 1, nil)

		early("long-ago")
		time.Sleep(rejectedFor + time.Second)
		send(c, "long-ago", 0, 1, nil)
	})
}

func TestTransactionalBatchesBehindARejectedOneAreRetriable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t, "transaction.partition.verification.enable", "false")
		defer b.stop()
		b.apply(&metadata.FeatureLevelRecord{Name: metadata.VersionFeature, FeatureLevel: metadata.TransactionsVersion})
		c := b.dial()
		defer c.close()
		at := func(sequence int32) []byte { return fromAt(7, 0, sequence, true, time.Now().UnixMilli()) }
		send := func(records []byte, want *kerr.Error) {
			t.Helper()
			req := produceRequest(9, 1, "t", records)
			req.TransactionID = new("txn")
			wantCode(t, "produce", only(t, ask[*kmsg.ProduceResponse](c, req)).ErrorCode, want)
		}
		send(at(0), kerr.UnknownTopicOrPartition)
		b.create("t", 1)
		send(at(1), kerr.NotEnoughReplicas) // the log does not know the producer yet
		send(at(0), nil)
		send(at(2), kerr.OutOfOrderSequenceNumber) // a real gap

		damaged := at(1)
		damaged[len(damaged)-1]++
		send(damaged, kerr.CorruptMessage)
		for i := range int32(rejectedInFlight) {
			send(at(2+i), kerr.NotEnoughReplicas)
		}
		send(at(2), kerr.OutOfOrderSequenceNumber) // the producer has not retried sequence 1
		send(at(1), nil)
		send(at(2), nil)
	})
}

// A client that is refused for many producers costs the broker no more than some.
func TestRefusedBatchesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t)
		defer b.stop()
		c := b.dial()
		defer c.close()
		req := produceRequest(9, 1, "t", nil)
		req.Topics[0].Partitions = nil
		for id := range ids.ProducerID(rejectedMax + 1) {
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Records: from(id, 0, 0, "x")})
		}
		ask[*kmsg.ProduceResponse](c, req)
		b.create("t", 1)
		taken := 0
		for i := range req.Topics[0].Partitions {
			req.Topics[0].Partitions[i].Records = from(ids.ProducerID(i), 0, 1, "x")
		}
		for _, p := range ask[*kmsg.ProduceResponse](c, req).Topics[0].Partitions {
			if p.ErrorCode == 0 {
				taken++
			}
		}
		if taken != 1 {
			t.Errorf("%d batches behind one that was refused were taken, want 1", taken)
		}
	})
}

func TestRefusedBatchesAreDroppedWithTheirConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t)
		defer b.stop()
		remembered := func() (n int) {
			synctest.Wait()
			b.handlers.rejectedBatches.conns.Range(func(_, _ any) bool { n++; return true })
			return n
		}
		c := b.dial()
		ask[*kmsg.ProduceResponse](c, produceRequest(9, 1, "unknown", from(7, 0, 0, "x")))
		open := remembered()
		c.close()
		if closed := remembered(); open != 1 || closed != 0 {
			t.Errorf("%d connections are remembered before the close and %d after, want 1 and 0", open, closed)
		}
	})
}
