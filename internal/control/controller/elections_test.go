package controller

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// elect reads lines of a topic and its partitions; the version is the type of the election.
func (s *script) elect(t *testing.T, kind int16, all bool, lines []string) {
	req := kmsg.NewPtrElectLeadersRequest()
	req.ElectionType = int8(kind)
	if !all {
		req.Topics = []kmsg.ElectLeadersRequestTopic{}
	}
	for _, line := range lines {
		name, partitions, _ := strings.Cut(line, " ")
		req.Topics = append(req.Topics, kmsg.ElectLeadersRequestTopic{Topic: name, Partitions: nodeList(t, partitions)})
	}
	resp, recs := s.core.ElectLeaders(req)
	s.printf("elections: %d\n", resp.ErrorCode)
	for _, topic := range resp.Topics {
		s.printf("topic %s\n", topic.Topic)
		for _, p := range topic.Partitions {
			s.result("  "+strconv.Itoa(int(p.Partition)), p.ErrorCode, p.ErrorMessage)
		}
	}
	s.accept(recs)
}

// change changes partition 0 of a topic as events of a larger cluster would.
func (s *script) change(t *testing.T, lines []string) {
	for _, line := range lines {
		name, args := fields(t, line)
		topic, ok := s.core.pending.Topic(name)
		if !ok {
			t.Fatalf("no topic %s", name)
		}
		rec := &metadata.PartitionChangeRecord{TopicID: topic.ID, Leader: ids.NodeID(number(t, args, "leader", -1))}
		for _, id := range nodeList(t, strings.Join(args["isr"], "")) {
			rec.ISR = append(rec.ISR, ids.NodeID(id))
		}
		s.accept([]metadata.Record{rec})
	}
}

// reassign reads lines of a topic and its partitions with their new replicas, as in 0:1,2 or 0:cancel.
func (s *script) reassign(t *testing.T, version int16, factorFixed bool, lines []string) {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Version, req.AllowReplicationFactorChange = version, !factorFixed
	for _, line := range lines {
		words := strings.Fields(line)
		topic := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: words[0]}
		for _, word := range words[1:] {
			partition, replicas, _ := strings.Cut(word, ":")
			n, err := strconv.Atoi(partition)
			if err != nil {
				t.Fatal(err)
			}
			p := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: int32(n)}
			if replicas != "cancel" {
				p.Replicas = nodeList(t, replicas)
			}
			topic.Partitions = append(topic.Partitions, p)
		}
		req.Topics = append(req.Topics, topic)
	}
	resp, recs := s.core.AlterPartitionReassignments(req)
	s.printf("factor may change: %v\n", resp.AllowReplicationFactorChange)
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			s.result(topic.Topic+" "+strconv.Itoa(int(p.Partition)), p.ErrorCode, p.ErrorMessage)
		}
	}
	s.accept(recs)
}

// TestElectionsRefused: an answer for the whole request goes to each of its partitions too.
func TestElectionsRefused(t *testing.T) {
	elect := kmsg.NewPtrElectLeadersRequest()
	elect.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "a", Partitions: []int32{3}}}
	elected := ElectLeadersRefused(elect, refuseNotController())
	if p := elected.Topics[0].Partitions[0]; elected.ErrorCode != kerr.NotController.Code || p.ErrorCode != kerr.NotController.Code || p.Partition != 3 {
		t.Errorf("%+v", elected)
	}
	move := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	move.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "a", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: 3}}}}
	moved := AlterPartitionReassignmentsRefused(move, refuseTimedOut())
	if p := moved.Topics[0].Partitions[0]; moved.ErrorCode != kerr.RequestTimedOut.Code || moved.ErrorMessage == nil || p.ErrorCode != kerr.RequestTimedOut.Code {
		t.Errorf("%+v", moved)
	}
}

// TestReassignmentsAtOnce: a request changes as much as any other, and what is beyond that is refused by itself.
func TestReassignmentsAtOnce(t *testing.T) {
	c := coreWithBrokers(t, 2)
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	for name, count := range map[string]int32{"a": recordsMax / 2, "b": recordsMax/2 + 1} {
		_, recs := c.CreateTopics(&kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{newTopic(name, count, 1)}})
		mustAccept(t, c, recs)
		topic := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: name}
		for i := range count {
			topic.Partitions = append(topic.Partitions, kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: i, Replicas: []int32{2, 1}})
		}
		req.Topics = append(req.Topics, topic)
	}
	resp, recs := c.AlterPartitionReassignments(req)
	for i, p := range append(resp.Topics[0].Partitions, resp.Topics[1].Partitions...) {
		if refused := p.ErrorCode == kerr.PolicyViolation.Code; refused != (i == recordsMax) || !refused && p.ErrorCode != 0 {
			t.Fatalf("change %d is answered with %d", i, p.ErrorCode)
		}
	}
	if len(recs) != recordsMax {
		t.Errorf("%d records", len(recs))
	}
}

// TestLeaderThatIsNotInSync: one that is at work, and not to be in sync any more, does not lead on. Every
// decision of Core has its leader in sync or leaving, so this looks at the change alone.
func TestLeaderThatIsNotInSync(t *testing.T) {
	c := coreWithBrokers(t, 3)
	_, recs := c.CreateTopics(&kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{newTopic("a", 1, 3)}})
	mustAccept(t, c, recs)
	topic, _ := c.pending.Topic("a")
	p := topic.Partitions[0]
	for _, isr := range [][]ids.NodeID{{2, 3}, {2}, {3}} {
		ch := c.change(topic, p)
		ch.isr = isr
		if rec := ch.record(); p.Leader != 1 || rec == nil || rec.Leader != isr[0] || !slices.Equal(rec.ISR, isr) {
			t.Errorf("with %v in sync %s becomes %+v", isr, partitionText(p), rec)
		}
	}
}

// TestStartingHolderKeepsThePartition: one that registers, and alone is in sync, is not succeeded by whom an unclean election would choose.
func TestStartingHolderKeepsThePartition(t *testing.T) {
	c := coreWithBrokers(t, 3)
	_, recs := c.CreateTopics(&kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{newTopic("a", 1, 3)}})
	mustAccept(t, c, recs)
	topic, _ := c.pending.Topic("a")
	b, _ := c.pending.Broker(1)
	mustAccept(t, c, []metadata.Record{
		&metadata.PartitionChangeRecord{TopicID: topic.ID, Leader: metadata.NoLeaderChange, ISR: []ids.NodeID{1}},
		&metadata.BrokerChangeRecord{BrokerID: 1, BrokerEpoch: b.Epoch, Fenced: true},
	})
	topic, _ = c.pending.Topic("a")
	ch := c.change(topic, topic.Partitions[0])
	ch.unclean = true
	if rec := ch.record(); rec != nil {
		t.Errorf("%s becomes %+v", partitionText(topic.Partitions[0]), rec)
	}
}
