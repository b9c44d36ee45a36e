package api

import (
	"maps"
	"net/http"
	"slices"
	"strings"
)

// Partial is embedded in a response that may be incomplete.
type Partial struct {
	Warnings []string `json:"warnings" doc:"The brokers that are down, and what else could not be read."`
}

// partial names the brokers that are down, and has a warning for each of errs. It leaves out the
// errors of missing rights: what the caller may not see is not missing, and must not be named.
func (c *call) partial(errs ...error) Partial {
	warnings := []string{}
	if s := c.surveyed.Load(); s != nil {
		for _, id := range slices.Sorted(maps.Keys(s.down)) {
			warnings = append(warnings, s.down[id])
		}
	}
	return Partial{appendWarnings(warnings, errs...)}
}

// checkListed fails if a list of count groups or transactions is empty only because no coordinator
// could be read. If some brokers are up and others down, the warnings say what is missing instead.
func (c *call) checkListed(count int, err error) error {
	s := c.surveyed.Load()
	if count > 0 || len(appendWarnings(nil, err)) == 0 || len(s.up) > 0 && len(s.down) > 0 {
		return nil
	}
	return statusErrorf(http.StatusServiceUnavailable, "%s", strings.Join(c.partial(err).Warnings, "; "))
}

// appendWarnings adds the errors that are new and not about rights.
func appendWarnings(warnings []string, errs ...error) []string {
	for _, err := range flatten(errs) {
		if toStatusError(err).Code != http.StatusForbidden && !slices.Contains(warnings, err.Error()) {
			warnings = append(warnings, err.Error())
		}
	}
	return warnings
}

// flatten replaces joined errors by their parts, and drops nil.
func flatten(errs []error) (flat []error) {
	for _, err := range errs {
		if joined, ok := err.(interface{ Unwrap() []error }); ok {
			flat = append(flat, flatten(joined.Unwrap())...)
		} else if err != nil {
			flat = append(flat, err)
		}
	}
	return flat
}

// orEmpty turns nil into an empty slice, so that JSON has [] and not null.
func orEmpty[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}
