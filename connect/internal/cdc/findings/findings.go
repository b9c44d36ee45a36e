package findings

import (
	"errors"
	"fmt"

	"github.com/moldau/moldau/connect"
)

// RepeatsMax bounds the findings of one kind, since a database can have thousands of similar tables.
const RepeatsMax = 10

// Findings are the result of a review. Each is a [connect.SettingError].
type Findings struct {
	// Problems are reasons to reject the config. With Warnings it does what the user may well want.
	Problems, Warnings []error
	repeats            map[string]int // by setting and format
}

// Err returns the problems as one error, or nil.
func (f Findings) Err() error { return errors.Join(f.Problems...) }

// Reject adds a problem.
func (f *Findings) Reject(setting, format string, args ...any) {
	f.Problems = f.add(f.Problems, setting, format, args)
}

// Warn adds a warning.
func (f *Findings) Warn(setting, format string, args ...any) {
	f.Warnings = f.add(f.Warnings, setting, format, args)
}

func (f *Findings) add(findings []error, setting, format string, args []any) []error {
	if f.repeats == nil {
		f.repeats = map[string]int{}
	}
	kind := setting + format
	f.repeats[kind]++
	switch n := f.repeats[kind]; {
	case n > RepeatsMax:
		return findings
	case n == RepeatsMax:
		format += " (further cases are not shown)"
	}
	return append(findings, &connect.SettingError{Name: setting, Err: fmt.Errorf(format, args...)})
}
