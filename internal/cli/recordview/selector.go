package recordview

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin/filter"
)

// whereWarnings is how many records that --where cannot evaluate are reported one by one.
const whereWarnings = 3

// A Selector applies --where. Its zero value selects every record.
type Selector struct {
	filter  *filter.Filter
	strict  bool
	decoder *Decoder // or nil
	warn    func(string)
	failed  int // records that could not be evaluated

	Timestamps bool // the expression may read timestamps
}

// NewSelector compiles --where. The selector passes its warnings to warn.
func (f *Flags) NewSelector(warn func(string)) (Selector, error) {
	if !f.WhereGiven {
		return Selector{}, nil
	}
	compiled, err := filter.CompileSearch(f.Where, filter.Compile)
	if err != nil {
		return Selector{}, command.Advisedf("--where: %v; moldau cat --help has examples", err)
	}
	return Selector{filter: compiled, strict: f.Strict, warn: warn, Timestamps: strings.Contains(f.Where, "timestamp")}, nil
}

// Selects reports whether r matches. A record that cannot be evaluated is skipped with a warning.
// That is an error instead with --strict, or if the registry failed: the record might match, and a
// group would commit it.
func (s *Selector) Selects(r *kgo.Record) (bool, error) {
	if s.filter == nil {
		return true, nil
	}
	match, err := s.decoder.match(s.filter, r)
	if err == nil {
		return match, nil
	}
	problem := fmt.Sprintf("--where cannot evaluate offset %d of %s-%d: %v", r.Offset, r.Topic, r.Partition, remote.PlainRegistryError(err))
	if registryFailed(err) {
		return false, errors.New(problem)
	}
	if s.strict {
		return false, fmt.Errorf("%s; change the expression, or leave out --strict to skip such records", problem)
	}
	s.failed++
	if s.failed <= whereWarnings {
		s.warn(problem + "; the record is skipped")
	} else if s.failed == whereWarnings+1 {
		s.warn("further records that --where cannot evaluate are skipped, and counted at the end")
	}
	return false, nil
}

// Summarize reports how many records were skipped, unless each was reported.
func (s *Selector) Summarize() {
	if s.failed > whereWarnings {
		s.warn(fmt.Sprintf("--where skipped %s that it could not evaluate; --strict stops at the first", prose.Count(s.failed, "record")))
	}
}
