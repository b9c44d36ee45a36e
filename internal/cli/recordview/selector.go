package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/admin/filter"
)

// whereWarnings is how many records that --where cannot evaluate are reported one by one.
const whereWarnings = 3

// A recordSelector applies --where. Its zero value selects every record.
type recordSelector struct {
	filter  *filter.Filter
	strict  bool
	decoder *recordDecoder // or nil
	warn    func(string)
	failed  int // records that could not be evaluated

	timestamps bool // the expression may read them
}

func (f *catFlags) selector(warn func(string)) (recordSelector, error) {
	if !f.whereGiven {
		return recordSelector{}, nil
	}
	compiled, err := filter.CompileSearch(f.where, filter.Compile)
	if err != nil {
		return recordSelector{}, advisedf("--where: %v; moldau cat --help has examples", err)
	}
	return recordSelector{filter: compiled, strict: f.strict, warn: warn, timestamps: strings.Contains(f.where, "timestamp")}, nil
}

// selects reports whether r is to be printed. It fails with --strict, and if the registry does: the
// record may well match, and a group would commit it.
func (s *recordSelector) selects(r *kgo.Record) (bool, error) {
	if s.filter == nil {
		return true, nil
	}
	match, err := s.decoder.match(s.filter, r)
	if err == nil {
		return match, nil
	}
	problem := fmt.Sprintf("--where cannot evaluate offset %d of %s-%d: %v", r.Offset, r.Topic, r.Partition, plainRegistryError(err))
	if registryFailed(err) {
		return false, errors.New(problem)
	}
	if s.strict {
		return false, fmt.Errorf("%s; change the expression, or leave out --strict to skip such records", problem)
	}
	if s.failed++; s.failed <= whereWarnings {
		s.warn(problem + "; the record is skipped")
	} else if s.failed == whereWarnings+1 {
		s.warn("further records that --where cannot evaluate are skipped, and counted at the end")
	}
	return false, nil
}

// summarize reports how many records were skipped, unless each was reported.
func (s *recordSelector) summarize() {
	if s.failed > whereWarnings {
		s.warn(fmt.Sprintf("--where skipped %s that it could not evaluate; --strict stops at the first", prose.Count(s.failed, "record")))
	}
}
