package peer

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// serveRecords answers fetches of version 12: the n-th with records that are all byte n, as many as MaxBytes says.
func serveRecords(c *asked) {
	for n := byte(1); ; n++ {
		frame, err := Receive(c, 1<<20)
		if err != nil {
			return
		}
		h, err := wire.ReadRequestHeader(frame)
		req := kmsg.NewPtrFetchRequest()
		req.Version = h.Version
		if err == nil {
			err = req.ReadFrom(h.Body)
		}
		if err != nil {
			return
		}
		p := kmsg.NewFetchResponseTopicPartition()
		p.RecordBatches = bytes.Repeat([]byte{n}, int(req.MaxBytes))
		topic := kmsg.NewFetchResponseTopic()
		topic.Partitions = append(topic.Partitions, p)
		resp := kmsg.NewPtrFetchResponse()
		resp.Version, resp.Topics = req.Version, append(resp.Topics, topic)
		c.send(resp.AppendTo(wire.AppendResponseHeader(nil, h.Key, h.Version, h.CorrelationID)))
	}
}

// askAndWait returns what Ask has been answered.
func askAndWait(t *testing.T, a *asking, req kmsg.Request) (resp kmsg.Response, in *Memory) {
	t.Helper()
	var err error
	done := make(chan struct{})
	a.Ask(2, req, func(answer kmsg.Response, memory *Memory, failed error) {
		resp, in, err = answer, memory, failed
		close(done)
	})
	if <-done; err != nil {
		t.Fatal(err)
	}
	return resp, in
}

// What an answer holds stays as it is until it is released, whatever others hold and have held.
func TestAnswersKeepTheirMemoryUntilReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAsking(t, serveRecords)
		defer a.Close()
		type lent struct {
			n       byte
			records []byte
			in      *Memory
		}
		var held []lent
		for n, size := range []int{100, 100 << 10, 300 << 10, 70 << 10, 600 << 10, 100 << 10, 5, 200 << 10, 100 << 10} {
			req := kmsg.NewPtrFetchRequest()
			req.Version, req.MaxBytes = 12, int32(size)
			resp, in := askAndWait(t, a, req)
			records := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches
			if len(records) != size {
				t.Fatalf("%d bytes of %d", len(records), size)
			}
			held = append(held, lent{byte(n + 1), records, in})
			for _, h := range held {
				if bytes.Count(h.records, []byte{h.n}) != len(h.records) {
					t.Errorf("answer %d has changed when %d came", h.n, n+1)
				}
			}
			if n%2 == 1 {
				held[0].in.Release()
				held = held[1:]
			}
		}
	})
}
