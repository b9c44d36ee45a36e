package position

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/jackc/pglogrepl"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/signals"
)

// format is the version of the stored form.
const format = 1

// AllTables is the Table of the last part of a complete snapshot.
const AllTables = math.MaxUint32

// A Position says which events have been delivered. Its slices and maps are never modified.
type Position struct {
	// LSN is where the stream resumes: transactions that commit before it are delivered. It is zero
	// before the first start.
	LSN pglogrepl.LSN
	// Changes is the number of row changes that are delivered of the transaction that commits at
	// Commit. PostgreSQL sends a transaction again from its start, always in the same order.
	Commit  pglogrepl.LSN
	Changes int64
	// Counts has the numbers of that transaction's events by table, if events are numbered.
	Counts map[string]int64
	// Parts describes the snapshot, until the stream has passed the LSN of every part.
	Parts []Part
	// Lost is zero unless the stream cannot go on from here.
	Lost cdc.Verdict
	// Tracked says that each table that is known has an offset, so that one without is new.
	Tracked bool
	// Timeline is the log in which the LSNs are.
	Timeline Timeline
	Signals  signals.Position
}

// A Part is the range of rows that one database snapshot has delivered.
//
// Rows are read in the order of table OID and primary key. A database snapshot does not survive its
// connection, so after an interruption the remaining rows come from a later one. A part starts
// after the part before it, and ends with Table and Key. The stream starts at the LSN of the first
// part, and leaves out the changes that a row's part already contains.
type Part struct {
	// LSN divides the transactions: the part contains those that commit before it.
	LSN   pglogrepl.LSN `json:"lsn"`
	Table uint32        `json:"table"`
	// Key has the values of Columns in the last row, as text. Both are empty after a whole table.
	Columns []string `json:"columns,omitempty"`
	Key     []string `json:"key,omitempty"`
	// Truncated lists the tables for which the stream has delivered a truncation or a removal that the
	// snapshot may contain. That can void rows of the snapshot, so no later change is left out.
	Truncated []uint32 `json:"truncated,omitempty"`
}

// InSnapshot reports whether a snapshot has begun and is not complete.
func (p Position) InSnapshot() bool {
	return len(p.Parts) > 0 && p.Parts[len(p.Parts)-1].Table != AllTables
}

// Advance returns the position between transactions at lsn, or p if that is further.
func (p Position) Advance(lsn pglogrepl.LSN) Position {
	if lsn < p.LSN {
		return p
	}
	if p.LSN = lsn; lsn > p.Commit {
		p.Commit, p.Changes, p.Counts = 0, 0, nil
	}
	if n := len(p.Parts); n > 0 && lsn >= p.Parts[n-1].LSN {
		p.Parts = nil
	}
	return p
}

// CountsOf returns Counts if they are those of the transaction that commits at commit.
func (p Position) CountsOf(commit pglogrepl.LSN) map[string]int64 {
	if commit != p.Commit {
		return nil
	}
	return p.Counts
}

// InParts reports whether the snapshot already contains a change to a row of a table, made by the
// transaction that commits at commit. within reports whether the row is at or before a part's Key.
func (p Position) InParts(table uint32, commit pglogrepl.LSN, within func(Part) (bool, error)) (bool, error) {
	if n := len(p.Parts); n == 0 || commit >= p.Parts[n-1].LSN || slices.Contains(p.Parts[n-1].Truncated, table) {
		return false, nil
	}
	for _, part := range p.Parts {
		found := table < part.Table || table == part.Table && len(part.Key) == 0
		if table == part.Table && !found {
			var err error
			if found, err = within(part); err != nil {
				return false, err
			}
		}
		if found {
			return commit < part.LSN, nil
		}
	}
	return false, nil
}

// Truncate reports whether a table's truncation must be delivered, which is so if any of its rows
// were read before it, and returns the position that remembers it.
func (p Position) Truncate(table uint32, commit pglogrepl.LSN) (_ Position, deliver bool) {
	contained, _ := p.InParts(table, commit, func(Part) (bool, error) { return true, nil })
	if contained && !p.precedesSnapshot(commit) {
		return p, false
	}
	return p.repeat(table), true
}

// Remove returns the position after a change that takes a key out of a table. If that precedes the
// whole snapshot, the row may be in the topic from before the offsets were deleted, and only this
// change removes it.
func (p Position) Remove(table uint32, commit pglogrepl.LSN) Position {
	if p.precedesSnapshot(commit) {
		return p.repeat(table)
	}
	return p
}

func (p Position) precedesSnapshot(commit pglogrepl.LSN) bool {
	return len(p.Parts) > 0 && commit < p.Parts[0].LSN
}

// Repeats reports whether a change is delivered although the snapshot may contain it.
func (p Position) Repeats(table uint32, commit pglogrepl.LSN) bool {
	n := len(p.Parts)
	return n > 0 && commit < p.Parts[n-1].LSN && slices.Contains(p.Parts[n-1].Truncated, table)
}

func (p Position) repeat(table uint32) Position {
	if n := len(p.Parts); n > 0 && !slices.Contains(p.Parts[n-1].Truncated, table) {
		p.Parts = slices.Clone(p.Parts)
		p.Parts[n-1].Truncated = append(slices.Clip(p.Parts[n-1].Truncated), table)
	}
	return p
}

// Offset returns the stored form.
func (p Position) Offset() map[string]any {
	offset := map[string]any{"format": int64(format), "lsn": p.LSN.String()}
	if p.Changes > 0 {
		offset["commit"], offset["changes"] = p.Commit.String(), p.Changes
	}
	if len(p.Counts) > 0 {
		text, _ := json.Marshal(p.Counts) // numbers and strings cannot fail
		offset["counts"] = string(text)
	}
	if len(p.Parts) > 0 {
		text, _ := json.Marshal(p.Parts) // numbers and strings cannot fail
		offset["snapshot"] = string(text)
	}
	if p.Lost != (cdc.Verdict{}) {
		text, _ := json.Marshal(p.Lost) // strings cannot fail
		offset["lost"] = string(text)
	}
	if p.Tracked {
		offset["tracked"] = true
	}
	if p.Timeline.System != "" {
		offset["system"], offset["timeline"] = p.Timeline.System, int64(p.Timeline.Number)
	}
	if p.Signals.Topic != "" {
		text, _ := json.Marshal(p.Signals) // numbers and strings cannot fail
		offset["signals"] = string(text)
	}
	return offset
}

// Parse is the inverse of [Position.Offset]. It returns the zero position for nil.
func Parse(offset map[string]any) (p Position, err error) {
	if offset == nil {
		return p, nil
	}
	if fmt.Sprint(offset["format"]) != fmt.Sprint(format) {
		return p, errors.New(`the offset lacks "format": 1, so Debezium or a later release wrote it; ` +
			"delete the connector's offsets, and set snapshot.mode=no_data to continue where the slot is")
	}
	if p.LSN, err = parseLSN(offset, "lsn"); err != nil {
		return p, err
	}
	p.Tracked = offset["tracked"] == true
	if system, set := offset["system"].(string); set {
		number, _ := offset["timeline"].(int64)
		p.Timeline = Timeline{System: system, Number: int32(number)}
	}
	if text, set := offset["signals"].(string); set && json.Unmarshal([]byte(text), &p.Signals) != nil {
		return p, errors.New(`the offset's "signals" is not as the connector wrote it; remove it to act on all signals again`)
	}
	if text, set := offset["lost"].(string); set && json.Unmarshal([]byte(text), &p.Lost) != nil {
		return p, errors.New(`the offset's "lost" is not as the connector wrote it; remove it`)
	}
	if changes, set := offset["changes"]; set {
		if p.Changes, _ = changes.(int64); p.Changes <= 0 {
			return p, errors.New(`the offset's "changes" must be a positive whole number`)
		}
		if p.Commit, err = parseLSN(offset, "commit"); err != nil {
			return p, err
		}
	}
	if counts, set := offset["counts"]; set {
		if text, _ := counts.(string); json.Unmarshal([]byte(text), &p.Counts) != nil {
			return p, errors.New(`the offset's "counts" is not as the connector wrote it; remove it`)
		}
	}
	if snapshot, set := offset["snapshot"]; set {
		text, _ := snapshot.(string)
		uneven := func(part Part) bool { return len(part.Key) != len(part.Columns) }
		if json.Unmarshal([]byte(text), &p.Parts) != nil || slices.ContainsFunc(p.Parts, uneven) {
			return p, errors.New(`the offset's "snapshot" is not as the connector wrote it; delete the offsets to take a new snapshot`)
		}
	}
	return p, nil
}

func parseLSN(offset map[string]any, name string) (pglogrepl.LSN, error) {
	text, _ := offset[name].(string)
	lsn, err := pglogrepl.ParseLSN(text)
	if err != nil || lsn == 0 {
		return 0, fmt.Errorf(`the offset's %q must be a position in the log, such as "0/16B3748"`, name)
	}
	return lsn, nil
}
