package apply

import (
	"errors"
	"slices"

	"github.com/moldau/moldau/internal/base/settings"
)

// problems collects errors, so that one run shows all that a person can take in.
type problems []error

// add takes nil, an error, or a result of errors.Join.
func (p *problems) add(err error) {
	if err == nil || p.full() {
		return
	}
	if joined, ok := err.(interface{ Unwrap() []error }); ok && errors.Join(joined.Unwrap()...).Error() == err.Error() {
		for _, err := range joined.Unwrap() {
			p.add(err)
		}
		return
	}
	// A mistake in an anchor is found once for each alias.
	if !slices.ContainsFunc(*p, func(known error) bool { return known.Error() == err.Error() }) {
		*p = append(*p, err)
	}
	if len(*p) == settings.ProblemsMax {
		*p = append(*p, errors.New("further problems are not shown"))
	}
}

func (p *problems) full() bool { return len(*p) > settings.ProblemsMax }

func (p *problems) err() error { return errors.Join(*p...) }
