package backupapi

import (
	"time"

	"github.com/moldau/moldau/internal/kafka/tagged"
)

// Command is for any broker.
type Command struct {
	Op Op `json:"op"`
	// At selects the last restore point that is not later. The zero value selects the newest. For OpRestoreTopic
	// it selects the newest that has the topic.
	At time.Time `json:"at,omitzero"`

	// These are for OpRestoreTopic.
	Topic    string `json:"topic,omitempty"`
	As       string `json:"as,omitempty"`
	Download bool   `json:"download,omitempty"` // a topic that was not tiered stays so
	DryRun   bool   `json:"dry_run,omitempty"`
}

// Op is what a Command asks for. OpStatus and OpList need the right to describe the cluster, and the
// others that to alter it.
type Op string

// The operations, and the field of Outcome that each sets.
const (
	OpStatus       Op = "status"        // Status
	OpList         Op = "list"          // Points
	OpNow          Op = "now"           // Points, with the new one
	OpVerify       Op = "verify"        // Verified
	OpRestoreTopic Op = "restore-topic" // Restored
)

// Outcome is the response to a Command.
type Outcome struct {
	ErrorCode int16         `json:"error_code"`
	Message   string        `json:"message"`
	Status    *Status       `json:"status,omitempty"`
	Points    []Point       `json:"points,omitempty"` // oldest first
	Verified  *Verification `json:"verified,omitempty"`
	Restored  *Restore      `json:"restored,omitempty"`
}

// CommandField is of an AlterReplicaLogDirs request, and OutcomeField of its response.
const (
	CommandField tagged.Field[Command] = 10_190
	OutcomeField tagged.Field[Outcome] = 10_190
)

// Point is a restore point.
type Point struct {
	Number int64     `json:"number"`
	Time   time.Time `json:"time"`
}

// Status is the state of a cluster's backup.
type Status struct {
	Enabled     bool   `json:"enabled"`
	URL         string `json:"url,omitempty"`
	IntervalMs  int64  `json:"interval_ms"`
	RetentionMs int64  `json:"retention_ms"`
	Oldest      *Point `json:"oldest,omitempty"`
	Latest      *Point `json:"latest,omitempty"`
	// AgeMs is the time since Latest by the broker's clock or, without one, since the broker began to try.
	AgeMs int64 `json:"age_ms"`
	// Overdue is set if AgeMs is more than the interval and a slow attempt account for.
	Overdue bool `json:"overdue"`
	// Problem is why the last attempt to take a point, or to delete old ones, has failed.
	Problem string `json:"problem,omitempty"`
	// PendingBytes is what the attempt that is under way has yet to upload.
	PendingBytes int64 `json:"pending_bytes"`
	// KeyID is the fingerprint of the key. If it is empty, secrets are left out.
	KeyID string `json:"key_id,omitempty"`

	// The lists of topics have only those that the caller may describe.
	Omitted []Omitted `json:"omitted,omitempty"`
	// Deleted names the deleted topics that restore points still have, and Purging those that are being erased.
	Deleted   []string    `json:"deleted,omitempty"`
	Purging   []string    `json:"purging,omitempty"`
	Borrowing []Borrowing `json:"borrowing,omitempty"`
}

// Omitted is a topic whose records a restore point does not have.
type Omitted struct {
	Topic  string `json:"topic"`
	Reason string `json:"reason"` // "opted-out", "no-key" or "purged"
}

// Borrowing is a restored topic that has yet to copy Bytes from the backup.
type Borrowing struct {
	Topic string `json:"topic"`
	Bytes int64  `json:"bytes"`
}

// Verification is the result of reading a restore point back.
type Verification struct {
	Point      Point     `json:"point"`
	Topics     int       `json:"topics"`
	Partitions int       `json:"partitions"`
	Bytes      int64     `json:"bytes"`
	Omitted    []Omitted `json:"omitted,omitempty"`
	// Problems is empty if the point can be restored. Notes says what could not be checked.
	Problems []string `json:"problems,omitempty"`
	Notes    []string `json:"notes,omitempty"`
}

// Restore describes a restore, before or after it is done.
type Restore struct {
	Point  Point           `json:"point"`
	Topics []RestoredTopic `json:"topics"`
	// Notes says what will differ from the point, in whole sentences.
	Notes []string `json:"notes,omitempty"`
}

// RestoredTopic is one topic of a Restore.
type RestoredTopic struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	Bytes      int64  `json:"bytes"`
	// Downloads is set if the topic is served once its replicas have downloaded it. Otherwise it is tiered.
	Downloads bool   `json:"downloads"`
	Omitted   string `json:"omitted,omitempty"` // see Omitted.Reason
}
