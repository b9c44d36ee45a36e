package diskcmd

import (
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/balance"
)

// The states of a drainResult are those of the other commands that move replicas.
const (
	stateDryRun    = "dry_run"
	stateStarted   = "started"
	stateFinished  = "finished"
	stateCancelled = "cancelled"
)

// drainResult is disk drain -o json.
type drainResult struct {
	Broker int32             `json:"broker"`
	Dir    string            `json:"dir"`
	State  string            `json:"state"`
	Moves  []balance.DirMove `json:"moves"` // as they were planned or cancelled
	Other  balance.Remains   `json:"other"`
	// Removable is set if nothing is lost with the directory.
	Removable bool `json:"removable"`
}

func (d *drain) print(state string, before, after admin.DataDir) error {
	w, kept := d.Env.Stdout, remains(after.Other)
	removable := state == stateFinished && len(kept) == 0
	if d.flags.Output.JSON() {
		moves := append([]balance.DirMove{}, before.Moves...)
		return display.PrintJSON(w, drainResult{Broker: d.broker, Dir: d.dir, State: state, Moves: moves, Other: after.Other, Removable: removable})
	}
	replicas := fmt.Sprintf("%s with %s", prose.Count(before.Replicas, "replica"), prose.Bytes(before.ReplicaBytes))
	switch state {
	case stateCancelled:
		fmt.Fprintf(w, "Cancelled the drain of %s.\n", d)
		return nil
	case stateDryRun:
		if err := printMoves(w, before); err != nil {
			return err
		}
		fmt.Fprintf(w, "\nDry run: %s would leave %s.\n", replicas, d)
	case stateStarted:
		fmt.Fprintf(w, "Started to move %s out of %s. Follow that with moldau disk ls.\n", replicas, d)
	case stateFinished:
		fmt.Fprintf(w, "Drained %s: moved %s.\n", d, replicas)
	}
	if len(kept) > 0 {
		fmt.Fprintln(w, "Do not remove the directory yet. It also holds what a drain does not move:")
	}
	for _, k := range kept {
		fmt.Fprintf(w, "  %s: %s\n", k.What, k.Do)
	}
	if state == stateFinished && after.Cordoned {
		fmt.Fprintln(w, "Take it out of cordoned.log.dirs before you take it out of log.dirs.")
	}
	if removable {
		fmt.Fprintf(w, "It holds no more data. To remove it, take it out of log.dirs, restart the broker, and run %s\n", d.cancelCommand())
	}
	return nil
}

// remains says what would be lost with a drained directory, and how to avoid that.
func remains(r balance.Remains) (kept []admin.Problem) {
	if r.MetadataLog {
		kept = append(kept, admin.Problem{What: "the metadata log", Do: "move it as docs/operate/disks.md#the-metadata-log describes"})
	}
	add := func(count int, what, do string) {
		if count > 0 {
			kept = append(kept, admin.Problem{What: prose.Count(count, "replica") + " " + what, Do: do})
		}
	}
	add(r.Deleted, "of deleted topics", "undelete or purge those topics, or let them expire; see moldau topic ls --deleted")
	add(r.SetAside, "set aside", "restore or discard them; see moldau partition aside ls")
	add(r.Unopened, "that the broker has not opened", "see moldau doctor and the broker's log")
	return kept
}

// progressLineEvery spaces the lines of progress when they do not go to a terminal.
const progressLineEvery = 5 * time.Second

type progress struct {
	*display.ProgressBar
	totalBytes int64
	cause      string    // of the wait, as last shown
	printed    time.Time // when the last plain line was written
}

func (p *progress) update(dir admin.DataDir) {
	p.waitFor(dir.Stuck)
	left := dir.ReplicaBytes
	for _, m := range dir.Moves {
		left -= m.Bytes - m.BytesLeft
	}
	left = max(left, 0)
	p.totalBytes = max(p.totalBytes, left, 1)
	line := fmt.Sprintf("%s and %s left", prose.Count(dir.Replicas, "replica"), prose.Bytes(left))
	if dir.Replicas == 0 {
		line = "removing the old copies, once the controller has recorded the moves"
	}
	if p.OnTerminal() {
		p.Set(p.totalBytes-left, p.totalBytes, line)
	} else if time.Since(p.printed) >= progressLineEvery {
		p.Note("%s", line)
		p.printed = time.Now()
	}
}

// waitFor shows why nothing happens, once for each cause.
func (p *progress) waitFor(cause string) {
	if cause != "" && cause != p.cause {
		p.Note("waiting: %s", cause)
	}
	p.cause = cause
}
