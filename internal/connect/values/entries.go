package values

import (
	"errors"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
)

// Entries returns the entries of a map in either of its forms. String keys are sorted, so that equal
// maps give equal bytes.
func Entries(v any) ([]connect.Entry, bool) {
	m, ok := v.(map[string]any)
	if !ok {
		entries, ok := v.([]connect.Entry)
		return entries, ok
	}
	entries := make([]connect.Entry, 0, len(m))
	for key, value := range m {
		entries = append(entries, connect.Entry{Key: key, Value: value})
	}
	slices.SortFunc(entries, func(a, b connect.Entry) int { return strings.Compare(a.Key.(string), b.Key.(string)) })
	return entries, true
}

// MapOf returns entries in the form that a map with this schema for its keys has.
func MapOf(key *connect.Schema, entries []connect.Entry) (any, error) {
	if key.Type != connect.TypeString {
		return entries, nil
	}
	m := make(map[string]any, len(entries))
	for _, e := range entries {
		name, ok := e.Key.(string)
		if !ok {
			return nil, errors.New("a map of strings has a key that is null")
		}
		m[name] = e.Value
	}
	return m, nil
}
