//go:build linux

package main

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// parseView reads a log with one word for each offset: KEY=VALUE, KEY for a tombstone, !KEY=VALUE for an aborted
// record, and - for a gap.
func parseView(log string) view {
	v := view{}
	for offset, word := range strings.Fields(log) {
		if word == "-" {
			continue
		}
		word, aborted := strings.CutPrefix(word, "!")
		key, value, hasValue := strings.Cut(word, "=")
		r := &kgo.Record{Offset: int64(offset), Key: []byte(key)}
		if hasValue {
			r.Value = []byte(value)
		}
		v[uncommitted] = append(v[uncommitted], r)
		if !aborted {
			v[committed] = append(v[committed], r)
		}
	}
	return v
}

func TestJudgeExcusesOnlyCompaction(t *testing.T) {
	plain, compacted, purged := topic{}, topic{compacted: true}, topic{compacted: true, purged: true}
	for _, c := range []struct {
		topic          topic
		source, target string
		equal          bool
	}{
		{plain, "a=1 !b=2 c", "a=1 !b=2 c", true},
		{plain, "a=1 a=2", "- a=2", false},
		{plain, "a=1 !b=2", "a=1 b=2", false},
		{plain, "a=1 !b=2", "a=1 -", false},
		{plain, "a=1", "- a=1", false},
		{plain, "a=", "a", false},
		{compacted, "- a=2 !b=1 c=1 c", "a=1 a=2 - - c", true},
		{compacted, "a=1 a=2", "a=1 -", false},
		{compacted, "a=1 !a=2", "- !a=2", false},
		{compacted, "!a=1 a=2", "a=1 a=2", false},
		{compacted, "- a", "- -", false},
		{purged, "- -", "a=1 a", true},
		{purged, "a=1 a", "- -", true},
		{purged, "- -", "a=1 -", false},
		{purged, "- a", "a=1 -", false},
	} {
		if err := c.topic.compareViews(parseView(c.source), parseView(c.target)); (err == nil) != c.equal {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestJudgeSeesEveryField(t *testing.T) {
	source := []*kgo.Record{{Key: []byte("k"), Value: []byte("v"), Headers: []kgo.RecordHeader{{Key: "h"}}}}
	for what, plant := range map[string]func(*kgo.Record){
		"time":   func(r *kgo.Record) { r.Timestamp = time.UnixMilli(1) },
		"key":    func(r *kgo.Record) { r.Key = nil },
		"value":  func(r *kgo.Record) { r.Value = []byte("w") },
		"header": func(r *kgo.Record) { r.Headers = []kgo.RecordHeader{{Key: "h", Value: []byte{}}} },
	} {
		changed := *source[0]
		plant(&changed)
		if compareRecords(source, []*kgo.Record{&changed}, never, never) == nil {
			t.Errorf("another %s is no difference", what)
		}
	}
}
