package onebroker

import (
	"context"
	"log/slog"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/replica"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

const frameBytesMax = 64 << 20

// A standIn is the server.Handler and server.Peers of another node.
type standIn struct {
	node    ids.NodeID
	respond func(*server.Exchange, kmsg.Request) kmsg.Response
}

func (s standIn) identity() peer.Local {
	return peer.Local{Identity: peer.Identity{Cluster: clusterID, Node: s.node, Epoch: standInEpoch}}
}

func (s standIn) Admit(nc net.Conn, _ string, hello []byte) (peer.Identity, bool, error) {
	from, _, err := peer.Accept(nc, hello, s.identity(), nil)
	return from, false, err
}

func (standIn) Policy(_, _ int16, _ bool) (server.Policy, bool) {
	return server.Policy{FrameBytesMax: frameBytesMax}, true
}

func (s standIn) Serve(x *server.Exchange) {
	req := kmsg.RequestForKey(x.Key)
	req.SetVersion(x.Version)
	if err := req.ReadFrom(x.Body); err != nil {
		x.Close(err)
		return
	}
	resp := s.respond(x, req)
	resp.SetVersion(x.Version)
	x.Reply(resp)
}

func (c *cluster) serve(s standIn) {
	l, err := c.network.Start(hostOf(s.node)).Listen("tcp", addressOf(s.node))
	check(c.t, err)
	srv, err := server.New(server.DefaultConfig(), server.Deps{Handler: s, Peers: s, Logger: slog.New(slog.DiscardHandler)})
	check(c.t, err)
	c.running.Go(func() { _ = srv.ServeNodes(l, "PLAINTEXT") })
	c.t.Cleanup(func() { check(c.t, srv.Stop(context.Background())) })
}

// lead responds as the leader of empty partitions.
func (c *cluster) lead(_ *server.Exchange, req kmsg.Request) kmsg.Response {
	switch req := req.(type) {
	case *kmsg.FetchRequest:
		time.Sleep(time.Duration(req.MaxWaitMillis) * time.Millisecond)
		return &kmsg.FetchResponse{SessionID: 1}
	case *kmsg.ListOffsetsRequest:
		resp, startOnly := kmsg.NewPtrListOffsetsResponse(), wire.StartOnlyAsked(&req.UnknownTags)
		for _, t := range req.Topics {
			resp.Topics = append(resp.Topics, emptyLogs(t, startOnly))
		}
		return resp
	}
	c.t.Errorf("a broker got a request of type %T", req)
	return req.ResponseKind()
}

func emptyLogs(t kmsg.ListOffsetsRequestTopic, startOnly bool) kmsg.ListOffsetsResponseTopic {
	out := kmsg.ListOffsetsResponseTopic{Topic: t.Topic, Partitions: make([]kmsg.ListOffsetsResponseTopicPartition, len(t.Partitions))}
	for i, p := range t.Partitions {
		out.Partitions[i].Partition = p.Partition
		if !startOnly {
			out.Partitions[i].Timestamp = -1
			wire.LogStart{TopicID: topicID(topicNumber(t.Topic))}.Attach(&out.Partitions[i].UnknownTags)
		}
	}
	return out
}

// startFollowers has the other brokers fetch what the real one leads.
func (c *cluster) startFollowers() {
	fetchers := make(map[ids.NodeID]*replica.Fetcher)
	for index := int(self); index < c.partitions(); index += c.brokers {
		key := replica.PartitionKey{Topic: topicID(index / partitionsPerTopic), Partition: int32(index % partitionsPerTopic)}
		for _, node := range c.replicas(index)[1:] {
			if fetchers[node] == nil {
				fetchers[node] = replica.NewFetcher(replica.FetcherConfig{Node: node, MinBytes: 1, MaxBytes: 1 << 20, PartitionBytes: 1 << 20, MaxWait: 500 * time.Millisecond})
			}
			fetchers[node].Follow(key, 0)
		}
	}
	for node, f := range fetchers {
		c.running.Go(func() { c.follow(c.t.Context(), node, f) })
	}
}

func (c *cluster) follow(ctx context.Context, node ids.NodeID, f *replica.Fetcher) {
	client := peer.NewClient(peer.ClientConfig{
		Local: standIn{node: node}.identity,
		Dial: func(ctx context.Context, to ids.NodeID) (net.Conn, error) {
			return c.outside.Dial(ctx, "tcp", addressOf(to))
		},
		RequestsMax:      1,
		QueueBytesMax:    frameBytesMax,
		ResponseBytesMax: frameBytesMax,
		Logger:           slog.New(slog.DiscardHandler),
	})
	defer client.Close()
	empty := func(replica.PartitionKey, ids.LeaderEpoch) (partition.Position, bool) {
		return partition.Position{LastEpoch: ids.NoLeaderEpoch, Ready: true}, true
	}
	for {
		req, _ := f.Request(time.Now(), standInEpoch, empty)
		resp, err := client.Request(ctx, self, req)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			c.t.Errorf("the fetch of broker %d: %v", node, err)
			return
		}
		for _, p := range f.Response(time.Now(), resp.(*kmsg.FetchResponse)) {
			if p.Err != nil {
				c.t.Errorf("the fetch of broker %d for %v: %v", node, p.Key, p.Err)
				return
			}
		}
	}
}
