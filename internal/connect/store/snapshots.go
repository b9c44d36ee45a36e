package store

// snapshotVersion is that of the format of a SnapshotMessage. Workers ignore later ones.
const snapshotVersion = 1

// A SnapshotMessage passes between the worker that a user has asked for a snapshot and the worker
// that runs the source. It is a request or, if Answer is set, the end of the request with its ID.
type SnapshotMessage struct {
	Version int             `json:"version"`
	ID      string          `json:"id"`
	Table   string          `json:"table,omitempty"`
	Keys    [][]string      `json:"keys,omitempty"`
	Cancel  bool            `json:"cancel,omitempty"`
	Answer  *SnapshotAnswer `json:"answer,omitempty"`
}

// A SnapshotAnswer is the outcome of a request. Without an Error, the source has stored it.
type SnapshotAnswer struct {
	Error string `json:"error,omitempty"`
	// Refused says that the request is at fault, so that it is of no use to repeat it.
	Refused bool `json:"refused,omitempty"`
}

// PutSnapshotMessage sends a message to all running workers.
func PutSnapshotMessage(connector string, m SnapshotMessage) Change {
	m.Version = snapshotVersion
	return Change{snapshotPrefix + connector, encode(m)}
}

// A TableSnapshot is how far a source has come with the snapshot of a table.
type TableSnapshot struct {
	Table         string `json:"table"`
	State         string `json:"state" enum:"waiting,running,paused,done,cancelled"`
	Reason        string `json:"reason" doc:"Who or what started the snapshot"`
	Rows          int64  `json:"rows" doc:"The rows that were read"`
	EstimatedRows int64  `json:"estimated_rows" doc:"The source's guess at the total, or -1"`
}

// Ended reports whether the snapshot is done or cancelled.
func (s TableSnapshot) Ended() bool { return s.State == "done" || s.State == "cancelled" }
