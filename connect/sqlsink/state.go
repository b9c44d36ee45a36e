package sqlsink

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

// stateVersion is that of the column "state" in docs/develop/format/sql-sink-offsets.md.
const stateVersion = 1

// A state is what the offsets table holds for a partition. One that has been stored is never
// modified: a transaction works on a copy, and clones a slice before it changes it.
type state struct {
	Version int `json:"version"`
	// Offset is the next offset, or -1. It differs from the column next_offset only if a user or
	// release 0.2.0 has changed that.
	Offset  int64  `json:"offset"`
	TopicID string `json:"topic_id,omitempty"`
	// Inherited says that the connector ran before the sink could write as a replica.
	Inherited bool `json:"inherited,omitempty"`
	// Unproven says that the consumer group had an offset when the table had no row for the partition.
	Unproven bool `json:"unproven,omitempty"`
	// Targets are the tables that the partition has written to, the latest last.
	Targets []target `json:"targets,omitempty"`
	// Waiting has the rows that conflict with another row for now.
	Waiting []waitingRow `json:"waiting,omitempty"`

	// Truncation is the topic's latest that the partition has followed.
	Truncation truncation `json:"truncation,omitzero"`
	// First is the first offset that was written, or 0 if that is not known.
	First int64  `json:"first,omitempty"`
	Marks []mark `json:"marks,omitempty"`
	// marking says that the last mark is that of the transaction in progress.
	marking bool
}

// parseState reads the column "state", which is empty in a row that release 0.2.0 wrote.
func parseState(text string, next int64) (*state, error) {
	s := &state{Version: stateVersion, Offset: next, Inherited: text == "" && next >= 0}
	if text == "" {
		return s, nil
	}
	if err := json.Unmarshal([]byte(text), s); err != nil {
		return nil, fmt.Errorf("its column \"state\" is damaged: %w; set it to NULL", err)
	}
	if s.Version != stateVersion {
		return nil, fmt.Errorf("its state has version %d, and this worker knows only %d; upgrade the worker", s.Version, stateVersion)
	}
	if slices.ContainsFunc(s.Waiting, func(w waitingRow) bool { return !w.valid() }) {
		return nil, errors.New("its column \"state\" has a damaged row; set it to NULL")
	}
	return s, nil
}

func (s *state) text() cell {
	text, _ := json.Marshal(s) // numbers, strings and bytes cannot fail
	return text
}

// movedTo returns the state after a user has set the offset. Going back is how a user has a table
// written again, and going back to the start how they accept a new topic of the same name.
func (s state) movedTo(next int64) *state {
	if next < s.Offset {
		s.Targets = nil
		s.rewind(next)
	}
	if next <= 0 {
		s.TopicID = ""
	}
	if s.Offset < 0 {
		s.First = max(next, 0)
	}
	s.Offset = next
	return &s
}

func (s *state) rewind(next int64) {
	s.Marks = slices.DeleteFunc(slices.Clone(s.Marks), func(m mark) bool { return m.Next > next })
	s.First = min(s.First, max(next, 0))
	s.Offset = next
}

// adopt returns the state with which a task goes on, given the row's next_offset and the topic's id.
func (s *state) adopt(next int64, topicID string) (*state, error) {
	if next > s.Offset && len(s.Waiting) > 0 {
		return nil, fmt.Errorf("the offset was moved from %d to %d while %d rows waited to be written, and they may be out of date; "+
			"set it back to %[1]d with moldau connect offsets", s.Offset, next, len(s.Waiting))
	}
	s = s.movedTo(next)
	if s.TopicID != "" && topicID != "" && s.TopicID != topicID {
		return nil, fmt.Errorf("offset %d belongs to an earlier topic of that name, with the id %s instead of %s; "+
			"to write the new topic from its start, %s", next, s.TopicID, topicID, resetAdvice)
	}
	if topicID != "" {
		s.TopicID = topicID
	}
	return s, nil
}

const resetAdvice = "stop the connector, run moldau connect offsets NAME --reset, and resume it"

// targetsMax bounds the targets of a partition whose records are routed to ever new tables.
const targetsMax = 100

// pass notes that a change is written. marked says whether to keep marks.
func (s *state) pass(c *change, marked bool) {
	if s.Offset < 0 {
		s.First = c.record.Origin.Offset
	}
	next := c.record.Origin.Offset + 1
	if marked {
		s.mark(c, next)
	}
	s.Offset = next
	if c.target != nil && !slices.Contains(s.Targets, *c.target) {
		kept := s.Targets[max(len(s.Targets)+1-targetsMax, 0):]
		s.Targets = append(slices.Clip(kept), *c.target)
	}
}

// alteredTo returns the state after a user has set the offset through the worker, where it is one
// of the present topic, or has had the partition forgotten with -1.
func (s *state) alteredTo(next int64) *state {
	if next < 0 {
		return &state{Version: stateVersion, Offset: -1, Inherited: s.Inherited}
	}
	s = s.movedTo(next)
	s.TopicID = ""
	return s
}
