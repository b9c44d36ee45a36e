package ledger

import (
	"errors"
	"slices"

	"github.com/moldau/moldau/connect"
)

// KeyBytesMax bounds the keys that wait for one table, because its offset holds them.
const KeyBytesMax = 256 << 10

// ErrTooManyKeys is the error for keys that do not fit in a table's offset.
var ErrTooManyKeys = errors.New("more than 256 kB of keys would wait; request fewer at a time, or the whole table")

// Work is the state of a table's snapshots. Its methods return changed copies.
type Work struct {
	// Job is the snapshot that waits or runs, or nil. It is replaced, never modified.
	Job *Job `json:"job,omitempty"`

	ended   *Job
	outcome connect.SnapshotState
}

// Snapshot returns w, for the [Table] that embeds it.
func (w Work) Snapshot() Work { return w }

// A Job is what is left to read of a table. Keys come first.
type Job struct {
	Reason string     `json:"reason"`
	Keys   [][]string `json:"keys,omitempty"`
	// Scan says that rows are read in key order: all, or those of Partitions, one after the other.
	Scan       bool     `json:"scan,omitempty"`
	Partitions []uint32 `json:"partitions,omitempty"`
	// After has the values of Columns in the last row of the scan.
	Columns []string `json:"columns,omitempty"`
	After   []string `json:"after,omitempty"`
	// Added says that the table is new, until the scan's first chunk.
	Added bool `json:"added,omitempty"`
	// Truncate says that a truncate event precedes the scan's first chunk.
	Truncate bool  `json:"truncate,omitempty"`
	Paused   bool  `json:"paused,omitempty"`
	Rows     int64 `json:"rows,omitempty"`
}

func (w Work) job(reason string) *Job {
	if w.Job == nil {
		return &Job{Reason: reason}
	}
	job := *w.Job
	return &job
}

// Scan starts to read all rows, from the first if some have been read.
func (w Work) Scan(reason string, truncate bool) Work {
	was := w.job(reason)
	w.Job = &Job{
		Reason:   reason,
		Keys:     was.Keys,
		Scan:     true,
		Added:    was.Added,
		Truncate: was.Truncate || truncate,
		Paused:   was.Paused,
	}
	return w
}

// Read adds the rows with the given keys to those that are to be read.
func (w Work) Read(reason string, keys [][]string) (Work, error) {
	job := w.job(reason)
	job.Keys = slices.Concat(job.Keys, keys)
	var size int
	for _, key := range job.Keys {
		for _, value := range key {
			size += len(value) + len(`"",`)
		}
	}
	if size > KeyBytesMax {
		return w, ErrTooManyKeys
	}
	w.Job = job
	return w, nil
}

// Repair starts the snapshot that a change calls for, if any. Rows that are gone can be removed
// only by a truncate event, which takes a scan of the whole table.
func (w Work) Repair(c Change, truncates bool) Work {
	scanning := w.Job != nil && w.Job.Scan
	switch truncate := c.Removed && truncates; {
	case c.Stale && c.Removed:
		w = w.Scan(c.Reason(), truncate)
		w.Job.Keys = nil // they may not fit the new key
	case c.Stale || truncate:
		w = w.Scan(c.Reason(), truncate)
		w.Job.Added = w.Job.Added || c.Added
	case c.Partitions == nil:
	case scanning && w.Job.Partitions == nil:
		return w.Scan(c.Reason(), false)
	default:
		w.Job = w.job(c.Reason())
		w.Job.Scan = true
		w.Job.Partitions = slices.Concat(w.Job.Partitions, c.Partitions)
	}
	return w
}

// Pause pauses or resumes the job, if there is one.
func (w Work) Pause(paused bool) Work {
	if w.Job != nil {
		w.Job = w.job("")
		w.Job.Paused = paused
	}
	return w
}

// Cancel ends the job, if there is one.
func (w Work) Cancel() Work { return w.end(connect.SnapshotCancelled) }

// Refuse shows a snapshot that was not started as cancelled. A job goes on.
func (w Work) Refuse(reason string) Work {
	w.ended, w.outcome = &Job{Reason: reason}, connect.SnapshotCancelled
	return w
}

func (w Work) end(outcome connect.SnapshotState) Work {
	if w.Job != nil {
		w.ended, w.outcome, w.Job = w.Job, outcome, nil
	}
	return w
}

// A Step is how far one chunk takes a job.
type Step struct {
	Rows int
	// Keys is the number of the job's keys that were looked up. It is zero for a chunk of the scan.
	Keys int
	// After has the values of Columns in the last row. It is nil if the scan has found no more.
	Columns, After []string
}

// Advance returns the work after a chunk is delivered.
func (w Work) Advance(step Step) Work {
	job := w.job("")
	job.Rows += int64(step.Rows)
	job.Keys = job.Keys[step.Keys:]
	if step.Keys == 0 {
		job.Added, job.Truncate = false, false
		job.Columns, job.After = step.Columns, step.After
	}
	if step.Keys == 0 && step.After == nil {
		job.Columns = nil
		job.Partitions = job.Partitions[min(1, len(job.Partitions)):]
		job.Scan = len(job.Partitions) > 0
	}
	w.Job = job
	if !job.Scan && len(job.Keys) == 0 {
		return w.end(connect.SnapshotDone)
	}
	return w
}

// Truncated returns the work after the job's truncate event is delivered by itself.
func (w Work) Truncated() Work {
	w.Job = w.job("")
	w.Job.Truncate = false
	return w
}

// ReadsAll reports whether the job, which may be nil, has yet to read every row of the table.
func (j *Job) ReadsAll() bool { return j != nil && j.Scan && len(j.Partitions) == 0 && j.After == nil }
