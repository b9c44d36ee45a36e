package broker

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/quota"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

func setQuota(t *testing.T, cl *kgo.Client, entityType, name string, kind quota.Kind, value float64) {
	t.Helper()
	req := &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: entityType, Name: &name}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: kind.Key(), Value: value}},
	}}}
	if resp, err := req.RequestWith(t.Context(), cl); err != nil || resp.Entries[0].ErrorCode != 0 {
		t.Fatalf("setting %s: %+v, %v", kind.Key(), resp, err)
	}
}

// The quota is so small that one topic leaves a debt of days.
func TestMutationQuota(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		b := started(t, vfs.NewMem(), [2]string{"auto.create.topics.enable", "true"})
		defer stopped(t, b)
		cl := clientOf(t, b, kgo.ClientID("limited"))
		defer cl.Close()
		setQuota(t, cl, quota.TypeClientID, "limited", quota.Mutation, 1e-5)
		do := func(clientID string, req kmsg.Request) kmsg.Response {
			return b.handlers.LocalController.Do(t.Context(), controller.Caller{Broker: b.cfg.NodeID, Principal: ids.Anonymous, ClientID: clientID}, req)
		}
		create := func(version int16, names ...string) kmsg.Request {
			req := &kmsg.CreateTopicsRequest{Version: version}
			for _, name := range names {
				req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: 1})
			}
			return req
		}
		grow := []kmsg.CreatePartitionsRequestTopic{{Topic: "a", Count: 2}}
		exceeded := kerr.ThrottlingQuotaExceeded.Code
		for i, step := range []struct {
			clientID string
			req      kmsg.Request
			want     []int16
		}{
			{"limited", create(6, "a", "b"), []int16{0, exceeded}},
			{"limited", create(6, "a"), []int16{kerr.TopicAlreadyExists.Code}},
			{"limited", create(5, "b"), []int16{0}},
			{"limited", &kmsg.CreatePartitionsRequest{Version: 3, Topics: grow}, []int16{exceeded}},
			{"limited", &kmsg.CreatePartitionsRequest{Version: 2, Topics: grow}, []int16{0}},
			{"limited", &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"a"}}, []int16{exceeded}},
			{"limited", &kmsg.DeleteTopicsRequest{Version: 4, TopicNames: []string{"a"}}, []int16{0}},
			{"free", create(7, "c", "d"), []int16{0, 0}},
		} {
			resp := do(step.clientID, step.req)
			millis, _ := resp.(kmsg.ThrottleResponse).Throttle()
			throttled := step.clientID == "limited" && step.want[0] != kerr.TopicAlreadyExists.Code
			if got := topicCodes(resp); fmt.Sprint(got) != fmt.Sprint(step.want) || millis > 0 != throttled {
				t.Errorf("step %d: codes %v, want %v; throttled for %d ms", i, got, step.want, millis)
			}
		}
		before, _ := b.quotas.Throttled(quota.Mutation)
		ask := &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("auto")}}}
		if _, err := ask.RequestWith(t.Context(), cl); err != nil {
			t.Fatal(err)
		}
		wait.Until(t, "auto-creation is throttled", func() bool { now, _ := b.quotas.Throttled(quota.Mutation); return now > before })
		if _, exists := b.metadata.Image().Topic("auto"); exists {
			t.Error("the topic was created")
		}
	})
}

func topicCodes(resp kmsg.Response) (codes []int16) {
	switch resp := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		for _, t := range resp.Topics {
			codes = append(codes, t.ErrorCode)
		}
	case *kmsg.CreatePartitionsResponse:
		codes = append(codes, resp.Topics[0].ErrorCode)
	case *kmsg.DeleteTopicsResponse:
		codes = append(codes, resp.Topics[0].ErrorCode)
	}
	return codes
}

func TestConnectionQuotas(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		b := started(t, vfs.NewMem(), [2]string{"quota.window.num", "1"})
		defer stopped(t, b)
		cl := clientOf(t, b)
		defer cl.Close()
		throttles := func(kind quota.Kind) func() bool {
			before, _ := b.quotas.Throttled(kind)
			return func() bool {
				servesOneMore(t, b)
				now, _ := b.quotas.Throttled(kind)
				return now > before
			}
		}
		const own = "listener.name.plaintext."
		alterBrokers(t, cl, own+"max.connections", "1")
		wait.Until(t, "the listener is full", func() bool { return !servesOneMore(t, b) })
		alterBrokers(t, cl, own+"max.connections", "1000")
		for _, name := range []string{own + "max.connection.creation.rate", "max.connection.creation.rate"} {
			alterBrokers(t, cl, name, "1")
			wait.Until(t, name, throttles(quota.Connections))
			alterBrokers(t, cl, name, "2147483647")
		}
		setQuota(t, cl, quota.TypeIP, "localhost", quota.IPConnections, 1)
		wait.Until(t, "the address is throttled", throttles(quota.IPConnections))
	})
}
