package controller

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/balance"
)

func placementText(p metadata.Placement) (text string) {
	if p.Pinned {
		text = " pinned"
	}
	switch m := p.Move; {
	case m == nil:
		return text + " settled"
	case m.Started:
		return text + fmt.Sprintf(" moving %v to %v", m.Original, m.Target)
	default:
		return text + fmt.Sprintf(" queued %v to %v", m.Original, m.Target)
	}
}

// moveReplicas returns the next decision of Controller.moveReplicas.
func (s *script) moveReplicas() Decision {
	d, err := s.core.AutoBalance(s.now)
	if err != nil {
		s.printf("%v: no plan: %v\n", s.now.Sub(testTime), err)
	}
	if len(d.Records) == 0 {
		d = s.core.CompleteMoves()
	}
	if len(d.Records) == 0 {
		d = s.core.StartMoves()
	}
	return d
}

// balancer runs the command that input has as JSON.
func (s *script) balancer(t *testing.T, input string) {
	var cmd balance.Command
	if err := json.Unmarshal([]byte(input), &cmd); err != nil {
		t.Fatal(err)
	}
	report, recs, refusal := s.core.Command(&cmd)
	if refusal != nil {
		s.printf("%v\n", refusal)
		return
	}
	s.printf("draining %v\n", report.Draining)
	for _, m := range report.Moves {
		s.printf("%s\n", strings.TrimSpace(fmt.Sprintf("%s-%d %v to %v, %d bytes, started %t %s", m.Topic, m.Partition, m.From, m.To, m.Bytes, m.Started, m.Blocked)))
	}
	s.accept(recs)
}

// usage has brokers report their disks. A line is a broker, free=N and TOPIC=N,N,... by partition.
func (s *script) usage(t *testing.T, lines []string) {
	for _, line := range lines {
		id, args := fields(t, line)
		node, _ := strconv.Atoi(id)
		u := Usage{FreeBytes: int64(number(t, args, "free", -1)), Sizes: map[PartitionID]int64{}}
		for topic := range s.core.pending.Topics() {
			if sizes := strings.Join(args[topic.Name], ","); sizes != "" {
				for i, size := range nodeList(t, sizes) {
					u.Sizes[PartitionID{topic.ID, int32(i)}] = int64(size)
				}
			}
		}
		req := heartbeat(s.core, node)
		SetUsage(req, u)
		if resp, _ := s.core.BrokerHeartbeat(req, s.now); UsageWanted(resp) {
			t.Errorf("broker %d is asked for what it has just sent", node)
		}
	}
}

func TestAPlanWaitsForSizesButNotForEver(t *testing.T) {
	c := coreWithBrokers(t, 2)
	report := heartbeat(c, 1)
	SetUsage(report, Usage{})
	c.BrokerHeartbeat(report, testTime)
	later := testTime.Add(2 * usageMaxAge)
	if resp, _ := c.BrokerHeartbeat(heartbeat(c, 1), later); UsageWanted(resp) {
		t.Error("broker 1 is asked though no plan waits")
	}
	if c.UsageReady(later) {
		t.Error("old sizes are good enough")
	}
	if resp, _ := c.BrokerHeartbeat(heartbeat(c, 1), later); !UsageWanted(resp) {
		t.Error("broker 1 is not asked")
	}
	if !c.UsageReady(later.Add(usagePatience)) {
		t.Error("brokers that do not report hold up the plan")
	}
}

func FuzzUsage(f *testing.F) {
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	SetUsage(req, Usage{FreeBytes: 7, Sizes: map[PartitionID]int64{{testID(1), 2}: 3}})
	f.Add(taggedBytes(&req.UnknownTags, usageTag))
	f.Fuzz(func(t *testing.T, data []byte) {
		req := kmsg.NewPtrBrokerHeartbeatRequest()
		req.UnknownTags.Set(usageTag, data)
		first, ok := usageOf(req)
		if !ok {
			return
		}
		SetUsage(req, first)
		if second, ok := usageOf(req); !ok || fmt.Sprint(first) != fmt.Sprint(second) {
			t.Errorf("%v came back as %v, %t", first, second, ok)
		}
	})
}

// startReporting runs a broker with 1000 free bytes. When asked, it reports size for each replica of
// topic "t", unless size is negative.
func startReporting(t *testing.T, c *Controller, q *fakeQuorum, id int, size *atomic.Int64) {
	registered := ask[*kmsg.BrokerRegistrationResponse](t.Context(), c, registration(id, 900+id, testID(800+id)))
	if err := RegistrationError(registered); err != nil {
		t.Fatal(err)
	}
	go func() {
		for asked := false; t.Context().Err() == nil; {
			req := kmsg.NewPtrBrokerHeartbeatRequest()
			req.BrokerID, req.BrokerEpoch, req.CurrentMetadataOffset = int32(id), registered.BrokerEpoch, int64(q.image().Offset)
			if topic, ok := q.image().Topic("t"); ok && asked && size.Load() >= 0 {
				SetUsage(req, Usage{FreeBytes: 1000, Sizes: map[PartitionID]int64{{Topic: topic.ID}: size.Load()}})
			}
			asked = UsageWanted(ask[*kmsg.BrokerHeartbeatResponse](t.Context(), c, req))
			select {
			case <-t.Context().Done():
			case <-time.After(100 * time.Millisecond):
			}
		}
	}()
}

func TestReassignmentUsesCurrentSizes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, q := startFake(t, 0)
		leadAndWait(t, c, q)
		var size, empty atomic.Int64
		startReporting(t, c, q, 1, &size)
		time.Sleep(time.Second)
		take(t, goCreate(t.Context(), c, "t"), 1, nil)
		startReporting(t, c, q, 2, &empty)
		move := func() error {
			time.Sleep(time.Minute) // the sizes get old
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			resp := ask[*kmsg.AlterPartitionAssignmentsResponse](ctx, c, &kmsg.AlterPartitionAssignmentsRequest{Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
				{Topic: "t", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{2}}}},
			}})
			return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
		}
		time.Sleep(time.Minute)
		size.Store(2000)
		if err := move(); err != kerr.InvalidReplicaAssignment {
			t.Errorf("a partition that has outgrown the target: %v", err)
		}
		size.Store(10)
		empty.Store(-1)
		if err := move(); err != nil {
			t.Errorf("a small partition, and a target that does not report: %v", err)
		}
	})
}
