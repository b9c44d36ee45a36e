package signals

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/ledger"
)

// A Signal is one of Debezium's signals about snapshots.
type Signal struct {
	kind     string
	patterns []string
	// Refusal says why the signal is not followed, or is nil.
	Refusal error
}

// The types of signals.
const (
	executeSignal = "execute-snapshot"
	stopSignal    = "stop-snapshot"
	pauseSignal   = "pause-snapshot"
	resumeSignal  = "resume-snapshot"
)

// signalData is the JSON that goes with a signal.
type signalData struct {
	Collections []string `json:"data-collections"`
	Type        string   `json:"type"`
	Conditions  []any    `json:"additional-conditions"`
	Condition   string   `json:"additional-condition"`
}

// ParseSignal parses the type and the data of a signal.
func ParseSignal(kind, data string) Signal {
	var d signalData
	err := json.Unmarshal([]byte(cmp.Or(strings.TrimSpace(data), "{}")), &d)
	s := Signal{kind: kind, patterns: d.Collections}
	switch {
	case !slices.Contains([]string{executeSignal, stopSignal, pauseSignal, resumeSignal}, kind):
		s.Refusal = fmt.Errorf("the type %.100q is not supported", kind)
	case err != nil:
		s.Refusal = fmt.Errorf("its data is not valid: %w", err)
	case kind != executeSignal:
	case len(d.Collections) == 0:
		s.Refusal = errors.New(`it has no "data-collections"`)
	case len(d.Conditions) > 0 || d.Condition != "":
		// Whoever can send a signal would run SQL as the connector's user.
		s.Refusal = errors.New("additional conditions are not supported; leave them out, or request the rows by their keys")
	case !slices.Contains([]string{"", "incremental", "blocking"}, strings.ToLower(d.Type)):
		s.Refusal = fmt.Errorf("the snapshot type %.100q is not supported", d.Type)
	}
	return s
}

// Select returns the tables that the signal is for, and those of its patterns that match none. A
// pattern is a name, with or without quotes around its parts, or a regular expression.
func (s Signal) Select(names []cdc.Name) (selected []cdc.Name, unmatched []string) {
	if len(s.patterns) == 0 && s.kind != executeSignal {
		return names, nil
	}
	for _, pattern := range s.patterns {
		compiled, err := regexp.Compile("(?i)^(?:" + pattern + ")$")
		unquoted := strings.ReplaceAll(pattern, `"`, "")
		matching := slices.DeleteFunc(slices.Clone(names), func(n cdc.Name) bool {
			return n.String() != unquoted && (err != nil || !compiled.MatchString(n.String()))
		})
		if len(matching) == 0 {
			unmatched = append(unmatched, pattern)
		}
		selected = append(selected, matching...)
	}
	return selected, unmatched
}

// Apply returns the work of a selected table after the signal.
func (s Signal) Apply(w ledger.Work, keyed bool) ledger.Work {
	switch {
	case s.Refusal != nil && s.kind == executeSignal:
		return w.Refuse("a signal was refused: " + s.Refusal.Error())
	case s.Refusal != nil:
		return w
	case s.kind == executeSignal && !keyed:
		return w.Refuse("a signal was refused: the table has no primary key")
	case s.kind == executeSignal:
		return w.Scan(ledger.Requested+" by a signal", false)
	case s.kind == stopSignal:
		return w.Cancel()
	}
	return w.Pause(s.kind == pauseSignal)
}

// A Message is a signal as it arrives.
type Message struct{ ID, Type, Data string }

// Follow stages what a message asks for. inspect brings the ledger up to date first, because the
// signal may be for a table that has just been added.
func Follow[T ledger.Table[T]](m Message, tables *ledger.Ledger[T], logger *slog.Logger, inspect func() error) error {
	switch {
	case strings.HasPrefix(m.Type, "snapshot-window-"): // the watermarks of a Debezium that uses the same table
		return nil
	case m.Type == "log":
		logger.Info("a signal has a message", "id", m.ID, "data", m.Data)
		return nil
	}
	signal := ParseSignal(m.Type, m.Data)
	if signal.Refusal != nil {
		logger.Error("a signal is refused", "id", m.ID, "type", m.Type, "error", signal.Refusal)
	}
	if err := inspect(); err != nil {
		return err
	}
	selected, unmatched := signal.Select(slices.DeleteFunc(tables.Names(), func(name cdc.Name) bool { return !tables.Get(name).Captured() }))
	if unmatched != nil {
		logger.Error("a signal names tables that are not captured; write them as SCHEMA.TABLE", "id", m.ID, "tables", unmatched)
	}
	for _, name := range selected {
		if t := tables.Get(name); signal.kind == executeSignal || t.Snapshot().Job != nil {
			tables.Stage(name, t.With(signal.Apply(t.Snapshot(), t.Keyed())))
		}
	}
	return nil
}
