package connecttest

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moldau/moldau/connect"
)

// A ledger stores items together with offsets.
type ledger struct {
	flaw    string
	items   []int
	offsets map[connect.TopicPartition]int64
	down    atomic.Bool
}

func (l *ledger) system() SinkSystem {
	return SinkSystem{
		Record:      func(item int) connect.Record { return connect.Record{Value: connect.Data{Value: int64(item)}} },
		Invalid:     func(int) connect.Record { return connect.Record{Value: connect.Data{Value: "text"}} },
		Read:        func(context.Context) ([]int, error) { return l.items, nil },
		Outage:      func() func() { l.down.Store(true); return func() { l.down.Store(false) } },
		ExactlyOnce: l.flaw != "none, at least once",
	}
}

// A ledgerSink writes when it has at least four records, and holds them until then.
type ledgerSink struct {
	*ledger
	task   *connect.SinkTask
	buffer []connect.Record
}

func (l *ledger) newSink(_ context.Context, task *connect.SinkTask) (connect.Sink, error) {
	s := &ledgerSink{ledger: l, task: task}
	switch l.flaw {
	case "does not resume", "none, at least once":
		return struct{ connect.Holder }{s}, nil
	case "does not say what it holds":
		return struct{ connect.Resumer }{s}, nil
	}
	return s, nil
}

func (l *ledger) alterOffsets(context.Context, *connect.Connector, map[connect.TopicPartition]int64) error {
	if l.flaw != "keeps its offsets in a reset" {
		clear(l.offsets)
	}
	return nil
}

func (s *ledgerSink) Put(ctx context.Context, records []connect.Record) error {
	if s.flaw == "ignores the context" && ctx.Err() != nil {
		time.Sleep(time.Minute)
	}
	if s.flaw == "buffers before it asks for a retry" && s.down.Load() {
		s.buffer = append(s.buffer, records...)
	}
	if s.down.Load() {
		return connect.Retriable(errors.New("down"))
	}
	if s.flaw == "keeps the slice" && len(s.buffer) == 0 {
		s.buffer = records[:len(records):len(records)]
		return nil
	}
	for i, r := range records {
		_, valid := r.Value.Value.(int64)
		switch {
		case valid && s.flaw != "rejects all" || s.flaw == "rejects late":
			s.buffer = append(s.buffer, r)
		case s.flaw != "drops invalid records":
			err := s.task.Reject(ctx, &records[i], errors.New("not a number"))
			if err != nil && s.flaw == "resumes beyond a failed record" {
				s.offsets[r.Origin.TopicPartition] = r.Origin.Offset + 1
			}
			if err != nil && s.flaw != "ignores Reject's error" {
				return err
			}
		}
	}
	return nil
}

func (s *ledgerSink) Flush(ctx context.Context) error {
	if len(s.buffer) < 4 || s.flaw == "holds all" {
		return nil
	}
	for _, r := range s.buffer {
		item, valid := r.Value.Value.(int64)
		if !valid && s.flaw == "rejects late" {
			return s.task.Reject(ctx, &r, errors.New("not a number"))
		} else if !valid {
			continue
		}
		s.items = append(s.items, int(item))
		switch tp := r.Origin.TopicPartition; s.flaw {
		case "stores the last offset":
			s.offsets[tp] = r.Origin.Offset
		case "counts records":
			s.offsets[tp]++
		default:
			s.offsets[tp] = r.Origin.Offset + 1
		}
	}
	s.buffer = nil
	return nil
}

func (s *ledgerSink) Held() map[connect.TopicPartition]int64 {
	held := map[connect.TopicPartition]int64{}
	for _, r := range slices.Backward(s.buffer) {
		held[r.Origin.TopicPartition] = r.Origin.Offset
	}
	return held
}

func (s *ledgerSink) Resume(context.Context) (map[connect.TopicPartition]int64, error) {
	if s.flaw == "resumes only in task 0" && s.task.ID > 0 {
		return map[connect.TopicPartition]int64{s.task.Partitions[0]: 0}, nil
	}
	return maps.Clone(s.offsets), nil
}

func (s *ledgerSink) Close() error { return nil }

func TestSinkFlaws(t *testing.T) {
	for flaw, want := range map[string]string{
		"none":                               "",
		"none, at least once":                "",
		"does not resume":                    "twice",
		"stores the last offset":             "twice",
		"counts records":                     "twice",
		"resumes only in task 0":             "twice",
		"buffers before it asks for a retry": "twice",
		"does not say what it holds":         "is lost",
		"keeps the slice":                    "is lost",
		"drops invalid records":              "is lost",
		"resumes beyond a failed record":     "is lost",
		"ignores Reject's error":             "although Reject had failed",
		"rejects late":                       "outside the Put",
		"rejects all":                        "which is valid",
		"keeps its offsets in a reset":       "Resume still returns",
		"holds all":                          "no offset be committed",
		"ignores the context":                "of the end of its context",
	} {
		t.Run(flaw, func(t *testing.T) {
			checkVerdict(t, sinkScenarios, want, func(newRun func(connect.Plugin) *run) error {
				l := &ledger{flaw: flaw, offsets: map[connect.TopicPartition]int64{}}
				return runSink(newRun(connect.Plugin{NewSink: l.newSink, AlterOffsets: l.alterOffsets}), l.system())
			})
		})
	}
}
