package signals

import "maps"

// A Position says which records of the signal topic have been acted on.
type Position struct {
	// Topic has the topic's name and ID. Next does not apply to another topic.
	Topic string          `json:"topic"`
	Next  map[int32]int64 `json:"next"`
}

// Pass returns the position after a record, and whether that record is new.
func (s Position) Pass(topic string, partition int32, offset int64) (_ Position, isNew bool) {
	after := Position{Topic: topic, Next: map[int32]int64{}}
	if topic == s.Topic {
		maps.Copy(after.Next, s.Next)
	}
	if offset < after.Next[partition] {
		return s, false
	}
	after.Next[partition] = offset + 1
	return after, true
}
