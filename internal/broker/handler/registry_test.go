package handler

import (
	"math"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/quorum"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// slowRequest counts how many are decoded at once.
type slowRequest struct {
	kmsg.FetchRequest
	now, most *atomic.Int32
}

func (r *slowRequest) ReadFrom([]byte) error {
	now := r.now.Add(1)
	for range 1000 {
		runtime.Gosched()
	}
	for most := r.most.Load(); now > most && !r.most.CompareAndSwap(most, now); most = r.most.Load() {
	}
	r.now.Add(-1)
	return nil
}

// Requests whose claims could take hundreds of megabytes each are decoded a few at a time.
func TestLargeRequestsAreDecodedInTurn(t *testing.T) {
	var now, most atomic.Int32
	var all sync.WaitGroup
	for range 10 * largeBodiesMax {
		all.Go(func() {
			x := &server.Exchange{Body: make([]byte, largeBodyBytes), Conn: new(server.Conn)}
			if !decode(x, &slowRequest{now: &now, most: &most}) {
				t.Error("a request is refused")
			}
		})
	}
	all.Wait()
	if most.Load() > largeBodiesMax {
		t.Errorf("%d were decoded at once", most.Load())
	}
}

// Answers about all topics are made a few at a time, and keep nobody else waiting.
func TestAnswersAboutAllTopicsAreMadeInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startSecured(t)
		defer b.stop()
		b.create("t", 1)
		b.create("hidden", 1) // so that the answer cannot be shared
		b.grant(acl.Describe, "t")
		for range cap(ownLists) {
			ownLists <- struct{}{}
		}
		c, other := b.dial(), b.dial()
		defer c.close()
		defer other.close()
		all, one := kmsg.NewPtrMetadataRequest(), kmsg.NewPtrMetadataRequest()
		all.Version, one.Version = 9, 9
		all.Topics, one.Topics = nil, []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr("t")}}
		var free atomic.Bool
		waited := make(chan bool)
		go func() {
			c.send(all)
			waited <- len(answer[*kmsg.MetadataResponse](c, all).Topics) == 1 && free.Load()
		}()
		for range 100 { // in which an answer would come
			ask[*kmsg.MetadataResponse](other, one)
		}
		free.Store(true)
		for range cap(ownLists) {
			<-ownLists
		}
		if !<-waited {
			t.Error("answered before there was a place, or without the topic")
		}
	})
}

// The server learns limits and ordering from the rows alone.
func TestPolicyComesFromTheRegistry(t *testing.T) {
	var h Handlers
	broker, controller := h.BrokerListener(), h.ControllerListener()
	plain := server.Policy{FrameBytesMax: 8 << 20}
	for _, c := range []struct {
		listener server.Handler
		key      kmsg.Key
		version  int16
		node     bool
		want     server.Policy // zero if not served
	}{
		{broker, kmsg.Produce, 3, false, server.Policy{FrameBytesMax: math.MaxInt, Overlap: server.OverlapAlways, Batches: true}},
		{broker, kmsg.Produce, 2, false, server.Policy{}},
		{broker, kmsg.OffsetCommit, 8, false, server.Policy{FrameBytesMax: 8 << 20, Overlap: server.OverlapAppends}},
		{broker, kmsg.AddPartitionsToTxn, 4, true, server.Policy{FrameBytesMax: 8 << 20, Overlap: server.OverlapFromNodes}},
		{broker, kmsg.WriteTxnMarkers, 1, true, server.Policy{FrameBytesMax: 8 << 20, Overlap: server.OverlapFromNodes}},
		{broker, kmsg.AlterConfigs, 1, false, server.Policy{FrameBytesMax: 32 << 20}},
		{broker, kmsg.ApiVersions, 99, false, plain},
		{broker, kmsg.Fetch, 4, false, plain},
		{broker, kmsg.FetchSnapshot, quorum.FetchSnapshotVersion, true, server.Policy{}},
		{broker, -1, 0, true, server.Policy{}},
		{broker, kmsg.MaxKey + 1, 0, true, server.Policy{}},
		{controller, kmsg.IncrementalAlterConfigs, 1, true, server.Policy{FrameBytesMax: 32 << 20}},
		{controller, kmsg.ApiVersions, 3, true, plain},
		{controller, kmsg.Fetch, quorum.FetchVersion, true, plain},
		{controller, kmsg.Fetch, 4, true, server.Policy{}},
		{controller, kmsg.Metadata, 9, true, server.Policy{}},
	} {
		got, served := c.listener.Policy(int16(c.key), c.version, c.node)
		if got != c.want || served != (c.want != server.Policy{}) {
			t.Errorf("%s v%d: %+v, served %v; want %+v", c.key.Name(), c.version, got, served, c.want)
		}
	}
}
