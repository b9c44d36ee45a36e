//go:build linux

package main

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

// describe returns all that must be equal about a record. Null is not empty.
func describe(r *kgo.Record) string {
	field := func(b []byte) string {
		if b == nil {
			return "null"
		}
		return fmt.Sprintf("%q", b)
	}
	text := fmt.Sprintf("offset %d, time %d of type %d, %s=%s", r.Offset, r.Timestamp.UnixMilli(), r.Attrs.TimestampType(), field(r.Key), field(r.Value))
	for _, h := range r.Headers {
		text += fmt.Sprintf(", %q:%s", h.Key, field(h.Value))
	}
	return text
}

// excuse reports whether a record may be missing on the other side.
type excuse func(*kgo.Record) bool

func never(*kgo.Record) bool { return false }

// compareRecords returns the first difference between two sequences that has no excuse.
func compareRecords(source, target []*kgo.Record, onlySource, onlyTarget excuse) error {
	for last := int64(-1); len(source) > 0 || len(target) > 0; {
		var r *kgo.Record
		switch {
		case len(target) == 0 || len(source) > 0 && source[0].Offset < target[0].Offset:
			if r, source = source[0], source[1:]; !onlySource(r) {
				return fmt.Errorf("only the source has %s", describe(r))
			}
		case len(source) == 0 || target[0].Offset < source[0].Offset:
			if r, target = target[0], target[1:]; !onlyTarget(r) {
				return fmt.Errorf("only the target has %s", describe(r))
			}
		case describe(source[0]) != describe(target[0]):
			return fmt.Errorf("the source has %s, and the target %s", describe(source[0]), describe(target[0]))
		default:
			r, source, target = source[0], source[1:], target[1:]
		}
		if r.Offset <= last {
			return fmt.Errorf("offset %d follows offset %d", r.Offset, last)
		}
		last = r.Offset
	}
	return nil
}

// compareViews returns the first difference between the sides of a partition that compaction does not explain.
func (t topic) compareViews(source, target view) error {
	onlySource, onlyTarget := excuse(never), excuse(never)
	if t.compacted {
		onlySource = t.cleanedFrom(target, source)
		onlyTarget = t.cleanedFrom(source, target)
	}
	for _, level := range isolations {
		if err := compareRecords(source[level], target[level], onlySource, onlyTarget); err != nil {
			return fmt.Errorf("under %s, %w", level, err)
		}
	}
	return nil
}

// cleanedFrom excuses the records of having that a cleaner may have removed from lacking. These are aborted ones,
// those whose key has a later record there, and in a purged topic those whose key is deleted on both sides.
// Without another difference, both sides thus give the same table.
func (t topic) cleanedFrom(lacking, having view) excuse {
	theirs, ours := lacking.table(), having.table()
	isCommitted := offsetsOf(having[committed])
	stillThere := offsetsOf(lacking[uncommitted])
	return func(r *kgo.Record) bool {
		their, our := theirs[string(r.Key)], ours[string(r.Key)]
		switch {
		case stillThere[r.Offset]: // the sides disagree about its transaction
			return false
		case !isCommitted[r.Offset], their != nil && their.Offset > r.Offset:
			return true
		}
		return t.purged && our.Value == nil && (their == nil || their.Value == nil)
	}
}

// table returns the last committed record of each key.
func (v view) table() map[string]*kgo.Record {
	last := make(map[string]*kgo.Record)
	for _, r := range v[committed] {
		last[string(r.Key)] = r
	}
	return last
}

func offsetsOf(records []*kgo.Record) map[int64]bool {
	offsets := make(map[int64]bool, len(records))
	for _, r := range records {
		offsets[r.Offset] = true
	}
	return offsets
}
