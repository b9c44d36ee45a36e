package wire

import "github.com/moldau/moldau/internal/kafka/tagged"

// docs/develop/format/extensions.md describes these fields of DescribeLogDirs.
const (
	TieringQueryField  tagged.Field[TieringQuery]  = 10_180 // of the request
	TieringReportField tagged.Field[TieringReport] = 10_181 // of the response
)

// A TieringQuery asks for a TieringReport on the partitions that the request names.
type TieringQuery struct {
	// Survey asks instead for the partitions that the broker leads, and for its other replicas that
	// have a problem or whose partition has lost records.
	Survey bool `json:"survey,omitempty"`
	// ProbeMs, if it is positive, makes the broker test its access to the bucket for at most that long.
	ProbeMs int64 `json:"probe_ms,omitempty"`
}

// A TieringReport is the state of tiered storage on one broker. Each problem in it is a cause, which
// may be followed by a semicolon and what to do.
type TieringReport struct {
	URL     string `json:"url,omitempty"`     // "" if the broker has no bucket
	Problem string `json:"problem,omitempty"` // of the bucket as a whole
	// ProbeProblems is what the test that the query asked for has found.
	ProbeProblems []string        `json:"probe_problems,omitempty"`
	Replicas      []TieredReplica `json:"replicas,omitempty"`
	// Leaderless is filled in by a survey, from the metadata, so it is the same on every broker.
	Leaderless []LeaderlessPartition `json:"leaderless,omitempty"`
}

// A LeaderlessPartition has a remote log, and no leader to report on it.
type LeaderlessPartition struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	UploadedEnd int64  `json:"uploaded_end"` // a new leader's log ends no earlier
	RemoteBytes int64  `json:"remote_bytes"`
}

// A TieredLoss spans the offsets of a partition whose objects are lost.
type TieredLoss struct {
	Base int64 `json:"base"`
	End  int64 `json:"end"`
	// Replicas are all of the partition's brokers. Their disks may still have these offsets.
	Replicas []int32 `json:"replicas"`
}

// A TieredReplica is a replica of a partition that is tiered, or still has a remote log.
type TieredReplica struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Leader    bool   `json:"leader,omitempty"`
	State     string `json:"state"`
	// Delayed is set if remote.copy.lag.ms and remote.copy.lag.bytes hold closed segments back.
	Delayed bool `json:"delayed,omitempty"`
	// Held is set while replicas keep their local segments, because objects are lost or unchecked.
	Held bool `json:"held,omitempty"`
	// MoveWaits is set while a move may not remove replicas, for the same reasons.
	MoveWaits bool `json:"move_waits,omitempty"`

	Start       int64 `json:"start"`
	LocalStart  int64 `json:"local_start"`
	UploadedEnd int64 `json:"uploaded_end"`
	BackfillEnd int64 `json:"backfill_end,omitempty"` // only in the state TieringBackfilling

	// Bytes counts each record once, whether it is local, remote or both. It is -1 if it is unknown.
	Bytes         int64 `json:"bytes"`
	LocalBytes    int64 `json:"local_bytes"`
	RemoteBytes   int64 `json:"remote_bytes"`
	RemoteObjects int64 `json:"remote_objects"` // those that hold records

	// These describe the closed segments that are not uploaded. The age is that of their first record.
	WaitingBytes    int64 `json:"waiting_bytes,omitempty"`
	WaitingSegments int64 `json:"waiting_segments,omitempty"`
	WaitingAgeMs    int64 `json:"waiting_age_ms,omitempty"`

	Loss    *TieredLoss `json:"loss,omitempty"`
	Problem string      `json:"problem,omitempty"`
	// Warning has the form of a problem, but nothing fails.
	Warning string `json:"warning,omitempty"`
}

// The states of a TieredReplica.
const (
	TieringStarting    = "starting"    // the partition is not attached yet
	TieringBackfilling = "backfilling" // records from before the attachment are being uploaded
	TieringActive      = "active"
	TieringPaused      = "paused"
	TieringDownloading = "downloading" // it was restored and is not tiered, and its replicas copy the records
	TieringStopping    = "stopping"    // tiering is turned off, and the partition is not detached yet
)
