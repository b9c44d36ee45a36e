package connect

import "context"

// A Snapshotter is a source that can read tables again on request, while it goes on with their
// changes. Requests go to the connector's task 0.
type Snapshotter interface {
	Source
	// Snapshot accepts a request, or returns why it cannot. It is called between two calls of Poll.
	// The offsets of the next batch that is not partial must hold the request, so that it survives
	// a crash; the user is answered once they are stored.
	Snapshot(ctx context.Context, request SnapshotRequest) error
	// Snapshots describes the snapshots that wait or run, and the latest that have ended since the
	// task was opened. It can be called during Poll, and must not block.
	Snapshots() []SnapshotProgress
}

// A SnapshotRequest asks a source to read a table again.
type SnapshotRequest struct {
	// Table is the source's name of the table, such as "public.orders".
	Table string
	// Keys, if any, limit the snapshot to these rows. Each has the values of the key's columns, in
	// the key's order and in the source's text form. A row that does not exist is sent as deleted.
	Keys [][]string
	// Cancel ends the table's snapshots instead.
	Cancel bool
}

// SnapshotProgress is how far the snapshot of one table has come.
type SnapshotProgress struct {
	Table string
	State SnapshotState
	// Reason says who or what started the snapshot, such as "requested" or "the table was added".
	Reason string
	// Rows is the number of rows read. EstimatedRows is the source's guess at the total, or -1.
	Rows, EstimatedRows int64
}

// A SnapshotState is a stage of a snapshot.
type SnapshotState string

// The stages of a snapshot.
const (
	SnapshotWaiting   SnapshotState = "waiting"
	SnapshotRunning   SnapshotState = "running"
	SnapshotPaused    SnapshotState = "paused"
	SnapshotDone      SnapshotState = "done"
	SnapshotCancelled SnapshotState = "cancelled"
)
