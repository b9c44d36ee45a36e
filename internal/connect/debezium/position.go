package debezium

import (
	"errors"
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/connect/values"
)

// A Position is where an event is in its source's log, and when it was made. A truncation locks its
// table, so the LSNs of a table's changes tell which side of it they are on.
type Position struct {
	LSN    int64 `json:"lsn"`   // 0 if the event has none
	Millis int64 `json:"ts_ms"` // 0 if the event has none
	// Incremental marks the events of a snapshot that is read while changes stream, and the truncation
	// that starts any snapshot. They hold no lock, so a transaction can have lower LSNs and still follow them.
	Incremental bool `json:"incremental,omitempty"`
	// MadeNanos is when capture made the event, by its worker's clock; 0 if the event does not say.
	MadeNanos int64 `json:"made_ns,omitempty"`
	// Binlog marks a truncation from MySQL or MariaDB. Their files and positions start anew with a
	// failover, and GTIDs of different servers have no order, so only MadeNanos places it. Our capture
	// keeps that rising across restarts.
	Binlog bool `json:"binlog,omitempty"`
}

// Check fails if events cannot be ordered around the truncation at p.
func (p Position) Check() error {
	switch {
	case p.Binlog && p.MadeNanos == 0:
		return errors.New("it has no ts_ns")
	case !p.Binlog && p.LSN == 0:
		return errors.New("it has no source.lsn")
	}
	return nil
}

// clockTolerance allows for the times of a snapshot's events, which come from the worker's clock.
const clockTolerance = 10 * time.Second

// Before reports whether an event precedes the truncation at t.
func (p Position) Before(t Position) (bool, error) {
	gap := p.Millis - t.Millis
	timed := p.Millis != 0 && t.Millis != 0 && max(gap, -gap) > clockTolerance.Milliseconds()
	switch {
	case t.Incremental && p.LSN > t.LSN && gap >= 0:
		return false, nil
	case (p.Incremental || t.Incremental || t.Binlog) && p.MadeNanos != 0 && t.MadeNanos != 0:
		return p.MadeNanos < t.MadeNanos, nil
	case t.Incremental, t.Binlog && !timed:
		return false, errors.New("it has no ts_ns")
	case p.LSN == 0 && timed:
		return gap < 0, nil
	case p.LSN == 0:
		return false, errors.New("it has no source.lsn")
	case timed && p.LSN != t.LSN && (p.LSN < t.LSN) != (gap < 0):
		return false, fmt.Errorf("their LSNs (%d, %d) contradict their times (%d, %d), as after a restore of the source", p.LSN, t.LSN, p.Millis, t.Millis)
	}
	return p.LSN < t.LSN, nil
}

// PositionOf returns the zero position for a value that is no envelope.
func PositionOf(envelope any) (p Position) {
	source := Field(envelope, "source")
	p.LSN, _ = values.Int(Field(source, "lsn"))
	p.Millis, _ = values.Int(Field(source, "ts_ms"))
	marker := Field(source, "snapshot")
	p.Incremental = marker == "incremental" || marker == "true" && Field(envelope, "op") == "t"
	p.Binlog = p.LSN == 0 && Field(envelope, "op") == "t" && Field(source, "server_id") != nil
	if source != nil {
		p.MadeNanos, _ = values.Int(Field(envelope, "ts_ns"))
	}
	return p
}
