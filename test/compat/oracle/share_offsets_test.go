package oracle

import "github.com/twmb/franz-go/pkg/kmsg"

// shareOffsetsOf asks for partitions of a topic, or for everything if topic is empty.
func (s *suite) shareOffsetsOf(group, topic string, partitions ...int32) *kmsg.DescribeShareGroupOffsetsRequest {
	g := kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: s.topic(group)}
	if topic != "" {
		g.Topics = []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: s.topic(topic), Partitions: partitions}}
	}
	return &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{g}}
}

func (s *suite) alterShareOffsets(group, topic string, partition int32, start int64) *kmsg.AlterShareGroupOffsetsRequest {
	return &kmsg.AlterShareGroupOffsetsRequest{GroupID: s.topic(group), Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: s.topic(topic), Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: partition, StartOffset: start}}},
	}}
}

func (s *suite) deleteShareOffsets(group string, topics ...string) *kmsg.DeleteShareGroupOffsetsRequest {
	return &kmsg.DeleteShareGroupOffsetsRequest{GroupID: s.topic(group), Topics: forTopics(topics, func(t string) kmsg.DeleteShareGroupOffsetsRequestTopic {
		return kmsg.DeleteShareGroupOffsetsRequestTopic{Topic: s.topic(t)}
	})}
}

// shareOffsets describes, resets and deletes the progress of a group.
func (s *suite) shareOffsets() {
	const g = "shoff"
	w := s.newQueue(2, g)
	s.good(1, "before the first fetch", s.shareOffsetsOf(g, ""))
	w.take("", 9)
	s.quiet(w.acknowledge(ack(0, 2, accept), ack(6, 7, accept)))
	s.quiet(w.acknowledge(ack(3, 3, accept)))
	each(90, func(v int16) { // no unknown partition: Kafka never responds to that
		s.good(v, "all", s.shareOffsetsOf(g, ""))
		s.good(v, "a partition", s.shareOffsetsOf(g, g, 0))
		s.good(v, "a topic that the group does not read", s.shareOffsetsOf(g, "shr", 0))
		s.good(v, "no group", kmsg.NewPtrDescribeShareGroupOffsetsRequest())
		s.bad(v, "an unknown topic", s.shareOffsetsOf(g, "nosuch", 0))
		s.bad(v, "all of an unknown group", s.shareOffsetsOf("shnone", ""))
		s.bad(v, "a partition of an unknown group", s.shareOffsetsOf("shnone", g, 0))
		s.bad(v, "no group id", &kmsg.DescribeShareGroupOffsetsRequest{Groups: make([]kmsg.DescribeShareGroupOffsetsRequestGroup, 1)})
	})
	s.bad(0, "a group with members", s.alterShareOffsets(g, g, 0, 1))
	s.bad(0, "a group with members", s.deleteShareOffsets(g, g))
	s.quiet(w.acknowledge(ack(4, 5, accept), ack(8, 8, accept)))
	w.leave()

	s.bad(0, "an unknown topic", s.alterShareOffsets(g, "nosuch", 0, 1))
	s.bad(0, "an unknown partition", s.alterShareOffsets(g, g, 7, 1))
	s.bad(0, "no group id", kmsg.NewPtrAlterShareGroupOffsetsRequest())
	s.good(0, "back to the second batch", s.alterShareOffsets(g, g, 0, 3))
	s.good(1, "after a reset", s.shareOffsetsOf(g, ""))
	s.good(0, "a new group", s.alterShareOffsets("shoff-new", g, 0, 6))
	s.good(1, "a group that a reset has created", s.shareOffsetsOf("shoff-new", ""))
	s.good(1, "a group that a reset has created", s.describeShares("shoff-new"))
	w = s.newWorker(2, "shoff-new", g, "member-1")
	w.take("from where a reset says", 9)
	w.leave()

	s.bad(0, "an unknown group", s.deleteShareOffsets("shnone", g))
	s.bad(0, "no group id", kmsg.NewPtrDeleteShareGroupOffsetsRequest())
	s.bad(0, "an unknown topic, and one that the group does not read", s.deleteShareOffsets(g, "nosuch", "shr"))
	s.good(0, "no topic", s.deleteShareOffsets(g))
	s.good(0, "a topic", s.deleteShareOffsets(g, g))
	s.bad(0, "the topic again", s.deleteShareOffsets(g, g))
	s.good(1, "after a deletion", s.shareOffsetsOf(g, ""))
}
