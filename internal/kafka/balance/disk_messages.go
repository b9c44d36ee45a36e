package balance

import (
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/tagged"
)

// DrainedDirsConfig is the broker config that lists the data directories which the broker keeps empty.
const DrainedDirsConfig = "drained.log.dirs"

// docs/develop/format/extensions.md describes these fields.
const (
	// DirsQueryField of a DescribeLogDirs request asks for DirsField in the response.
	DirsQueryField tagged.Field[DirsQuery]   = 10_070
	DirsField      tagged.Field[[]DirReport] = 10_070
	// PressureField of a heartbeat says that the broker cannot relieve a disk by itself: Filling or OverLimit.
	PressureField tagged.Field[Reason] = 10_071
	// StuckField of the response says why the controller cannot either, by DiskOffer.Dir.
	StuckField tagged.Field[map[string]string] = 10_071
	// OffersField of a heartbeat accompanies the sizes of the broker's replicas.
	OffersField tagged.Field[[]DiskOffer] = 10_072
)

// DiskOffer is what a broker tells the controller about a disk. At most one of its disks is not
// Closed: the one with the least room among those on which it would put an arriving replica.
type DiskOffer struct {
	Dir string `json:"dir"` // the first data directory on it
	Disk
	// Replicas are the heaviest ones, if the broker cannot relieve the disk by itself.
	Replicas []OfferedReplica `json:"replicas,omitempty"`
}

// OfferedReplica is a replica that its broker would give up.
type OfferedReplica struct {
	Topic     ids.TopicID `json:"topic"`
	Partition int32       `json:"partition"`
	Load
}

// DirsQuery asks a broker about its data directories.
type DirsQuery struct {
	// Fresh has the broker measure now. Otherwise the answer may be some seconds old.
	Fresh bool `json:"fresh,omitempty"`
	// Drain, with Fresh, asks for the answer as if this directory were drained, with all moves that this takes.
	Drain string `json:"drain,omitempty"`
}

// DirReport describes a data directory that is online.
type DirReport struct {
	Dir          string `json:"dir"`
	Replicas     int    `json:"replicas"`
	ReplicaBytes int64  `json:"replica_bytes"`
	// SharesDisk has the broker's other directories on the same file system.
	SharesDisk []string `json:"shares_disk_with,omitempty"`
	Full       bool     `json:"full,omitempty"`
	Drain      bool     `json:"drain,omitempty"` // it is one of drained.log.dirs
	// Cordoned is set if it is one of cordoned.log.dirs.
	Cordoned bool      `json:"cordoned,omitempty"`
	Forecast *Forecast `json:"forecast"` // nil until the broker has watched the disk for some seconds
	// Moves take replicas from here to the broker's other directories.
	Moves []DirMove `json:"moves,omitempty"`
	// Settling counts the copies here that are about to become replicas or to be removed.
	Settling int `json:"settling,omitempty"`
	// Stuck says why replicas that should leave do not. NoRoom is set if a drain lacks space.
	Stuck  string `json:"stuck,omitempty"`
	NoRoom bool   `json:"no_room,omitempty"`
	// Halted is set while the broker moves nothing, because one of its disks is not the one that it had.
	Halted bool    `json:"halted,omitempty"`
	Other  Remains `json:"other"`
}

// Emptied reports whether a drain of the directory has finished.
func (r *DirReport) Emptied() bool { return r.Drain && r.Replicas == 0 && r.Settling == 0 && !r.Halted }

// Forecast says how a disk grows, apart from moves and the ups and downs of retention.
type Forecast struct {
	BytesPerSecond float64 `json:"bytes_per_second"`
	// FullInSeconds is nil if retention stops the growth in time, or if it takes more than a year.
	FullInSeconds *float64 `json:"full_in_seconds"`
	// Firm is set if the growth has lasted long enough for a forecast that reaches so far.
	Firm bool `json:"firm"`
}

// DirMove is a move between two directories of a broker.
type DirMove struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	To        string `json:"to"`
	Bytes     int64  `json:"bytes"`
	BytesLeft int64  `json:"bytes_left"`
	Reason    Reason `json:"reason"`
}

// Remains is what a directory holds that no drain moves. The counts are of replicas.
type Remains struct {
	MetadataLog bool `json:"metadata_log"`
	Deleted     int  `json:"kept_for_undelete"`
	SetAside    int  `json:"set_aside"`
	Unopened    int  `json:"unopened"` // damaged, or unknown to the metadata
}
