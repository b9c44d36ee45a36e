package balance

import (
	"math"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Disk is a file system that holds data directories of one broker. Sizes are in bytes.
type Disk struct {
	Broker ids.NodeID `json:"-"`
	// Total and Free are as measured, so they include the files of other programs.
	Total int64 `json:"total"`
	Free  int64 `json:"free"`
	// Arriving is what unfinished moves will still add.
	Arriving int64 `json:"arriving"`
	// Freeing is what unfinished moves will take away, and what the broker deletes before the disk is full.
	Freeing int64 `json:"freeing"`

	// Growth is in bytes per second, once the moves have finished. It can be relied on for Horizon.
	Growth  float64       `json:"growth"`
	Horizon time.Duration `json:"horizon"`

	UsedMax  int64 `json:"used_max"`  // above it, replicas move away
	KeepFree int64 `json:"keep_free"` // no move leaves less
	FullAt   int64 `json:"full_at"`   // with less free, writes are rejected
	Closed   bool  `json:"closed"`    // it takes no replicas
}

// Load is what a replica asks of its disk.
type Load struct {
	Bytes int64 `json:"bytes"`
	// Uploaded is the part of Bytes that is also in tiered storage, and so counts as Disk.Freeing.
	Uploaded int64   `json:"uploaded"`
	Growth   float64 `json:"growth"` // bytes per second
}

// Kept returns the bytes that a disk cannot get rid of without a move.
func (l Load) Kept() int64 { return l.Bytes - l.Uploaded }

// Gaining returns d with a replica on its way in, of which it already has copied bytes.
func (d Disk) Gaining(l Load, copied int64) Disk {
	d.Arriving += max(l.Bytes-copied, 0)
	d.Freeing += l.Uploaded
	d.Growth += l.Growth
	return d
}

// Losing returns d with a replica on its way out. That makes no room until the move has finished.
func (d Disk) Losing(l Load) Disk {
	d.Freeing += l.Kept()
	d.Growth = max(d.Growth-l.Growth, 0)
	return d
}

// Room returns how many bytes further moves may add.
func (d Disk) Room() int64 { return d.Free - d.Arriving - d.KeepFree }

// Headroom returns by how many bytes the disk can grow until it is full.
func (d Disk) Headroom() int64 { return d.Total - d.used() - d.FullAt }

// Filling reports whether the disk will be full within its horizon.
func (d Disk) Filling() bool { return d.secondsLeft() <= d.Horizon.Seconds() }

// Pressed reports whether replicas should leave the disk, for its level or for its growth.
func (d Disk) Pressed() bool { return d.used() > d.UsedMax || d.Filling() }

func (d Disk) used() int64 { return d.Total - d.Free + d.Arriving - d.Freeing }

func (d Disk) share() float64 { return float64(d.used()) / float64(d.Total) }

func (d Disk) secondsLeft() float64 {
	switch {
	case d.Headroom() <= 0:
		return 0
	case d.Growth < 1:
		return math.Inf(1)
	}
	return float64(d.Headroom()) / d.Growth
}

// relaxed reports whether the disk is so far from being pressed that ordinary ups and downs do not get it there.
func (d Disk) relaxed() bool {
	return d.used() <= d.UsedMax-d.Total/20 && d.secondsLeft() > 2*d.Horizon.Seconds()
}

// resembles reports whether two disks may be one file system, as those of brokers on one machine are.
func (d Disk) resembles(other Disk) bool {
	return d.Total == other.Total && max(d.Free-other.Free, other.Free-d.Free) < d.Total/100
}
