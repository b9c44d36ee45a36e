package copier

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A session is the client's side of an incremental fetch session (KIP-227), in which requests and responses
// name only the partitions that have changed. It does no I/O. The zero session asks for a new one.
type session struct {
	id, epoch int32
	sent      map[sessionKey]sessionEntry // what the source remembers
}

type sessionKey struct {
	topic     string
	topicID   [16]byte
	partition int32
}

type sessionEntry struct {
	generation  int64
	part        *part
	offset      int64
	sourceEpoch int32
	maxBytes    int32
}

func (f *fetched) sessionKey() sessionKey {
	return sessionKey{topic: f.part.sourceName, topicID: f.route.sourceID, partition: f.part.key.Partition}
}

// request returns the request for parts. It is followed by succeeded or reset.
func (s *session) request(parts []fetched, maxBytes int32) *kmsg.FetchRequest {
	wanted := make(map[sessionKey]sessionEntry, len(parts))
	for i := range parts {
		f := &parts[i]
		entry := sessionEntry{generation: f.generation, part: f.part, offset: int64(f.offset), sourceEpoch: f.route.sourceEpoch, maxBytes: maxBytes}
		// A part that has been rewound needs the source's offsets again, which a session sends only once.
		if before, ok := s.sent[f.sessionKey()]; ok && (before.part != entry.part || before.generation != entry.generation) {
			s.reset()
		}
		wanted[f.sessionKey()] = entry
	}
	req := kmsg.NewPtrFetchRequest()
	req.SessionID, req.SessionEpoch = s.id, s.epoch
	topics := make(map[string]int)
	for key, entry := range wanted { // in random order, so that no partition starves without a session
		if s.sent[key] == entry {
			continue
		}
		if _, ok := topics[key.topic]; !ok {
			topics[key.topic] = len(req.Topics)
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: key.topic, TopicID: key.topicID})
		}
		t := &req.Topics[topics[key.topic]]
		t.Partitions = append(t.Partitions, entry.asked(key.partition))
	}
	for key := range s.sent {
		if _, ok := wanted[key]; !ok {
			forgotten := kmsg.FetchRequestForgottenTopic{Topic: key.topic, TopicID: key.topicID, Partitions: []int32{key.partition}}
			req.ForgottenTopics = append(req.ForgottenTopics, forgotten)
		}
	}
	s.sent = wanted
	return req
}

func (e sessionEntry) asked(partition int32) kmsg.FetchRequestTopicPartition {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition = partition
	p.FetchOffset = e.offset
	p.CurrentLeaderEpoch = e.sourceEpoch
	p.PartitionMaxBytes = e.maxBytes
	return p
}

// succeeded takes in the session id of a response, which is 0 if the source keeps no session.
func (s *session) succeeded(id int32) {
	s.id = id
	if id == 0 {
		s.reset()
		return
	}
	s.epoch = s.epoch%math.MaxInt32 + 1
}

// reset makes the next request a full one, which replaces the session.
func (s *session) reset() {
	s.epoch = 0
	s.sent = nil
}
