package oracle

import "github.com/twmb/franz-go/pkg/kmsg"

type partitionMove = kmsg.AlterPartitionAssignmentsRequestTopicPartition

func to(partition int32, replicas ...int32) partitionMove {
	return partitionMove{Partition: partition, Replicas: append([]int32{}, replicas...)}
}

func cancel(partition int32) partitionMove { return partitionMove{Partition: partition} }

func (s *suite) moveOf(name string, partitions ...partitionMove) kmsg.AlterPartitionAssignmentsRequestTopic {
	return kmsg.AlterPartitionAssignmentsRequestTopic{Topic: s.topic(name), Partitions: partitions}
}

func reassign(factorMayChange bool, topics ...kmsg.AlterPartitionAssignmentsRequestTopic) *kmsg.AlterPartitionAssignmentsRequest {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.AllowReplicationFactorChange, req.Topics = factorMayChange, topics
	return req
}

func (s *suite) listOf(name string, partitions ...int32) kmsg.ListPartitionReassignmentsRequestTopic {
	return kmsg.ListPartitionReassignmentsRequestTopic{Topic: s.topic(name), Partitions: partitions}
}

func listMoves(topics ...kmsg.ListPartitionReassignmentsRequestTopic) *kmsg.ListPartitionReassignmentsRequest {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	req.Topics = append([]kmsg.ListPartitionReassignmentsRequestTopic{}, topics...)
	return req
}

// alterReassignments has the cases that need only one broker; three_nodes_test.go has the others.
func (s *suite) alterReassignments() {
	s.make("move", 2)
	node := s.d.node
	of := s.moveOf
	each(45, func(v int16) {
		for _, factor := range []bool{true, false} {
			if v == 0 && !factor {
				continue
			}
			named := func(what string) string {
				if factor {
					return what
				}
				return what + ", the factor fixed"
			}
			ask := func(topics ...kmsg.AlterPartitionAssignmentsRequestTopic) *kmsg.AlterPartitionAssignmentsRequest {
				return reassign(factor, topics...)
			}
			s.good(v, named("to the same broker"), ask(of("move", to(1, node), to(0, node))))
			s.good(v, named("no topic"), ask())
			s.good(v, named("no partition"), ask(of("move")))
			s.good(v, named("a partition twice"), ask(of("move", to(0, node), to(0, node)), of("move", to(0, node))))
			s.bad(v, named("nothing to cancel"), ask(of("move", cancel(1))))
			s.bad(v, named("an unknown topic"), ask(of("nosuch", to(0, node)), of("move", to(0, node))))
			s.bad(v, named("an unknown topic to cancel"), ask(of("nosuch", cancel(0))))
			s.bad(v, named("unknown partitions"), ask(of("move", to(2, node), to(0, node), to(-1, node), cancel(2))))
			s.bad(v, named("to no broker"), ask(of("move", to(0))))
			s.bad(v, named("to an unknown broker"), ask(of("move", to(0, node+70), to(1, node))))
			s.bad(v, named("to a broker below zero"), ask(of("move", to(0, -1))))
			s.bad(v, named("to one broker twice"), ask(of("move", to(0, node, node))))
			s.bad(v, named("to an unknown broker too"), ask(of("move", to(0, node, node+70))))
		}
	})
}

func (s *suite) listReassignments() {
	s.make("moving", 2)
	ask, of := listMoves, s.listOf
	s.good(0, "all", kmsg.NewPtrListPartitionReassignmentsRequest())
	s.good(0, "no topic", ask())
	s.good(0, "a topic", ask(of("moving", 0, 1)))
	s.good(0, "no partition", ask(of("moving")))
	s.bad(0, "an unknown topic", ask(of("nosuch", 0), of("moving", 0)))
	s.bad(0, "unknown partitions", ask(of("moving", 2, -1)))
}
