package whole

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
)

// Coverage counts what has happened in a world with a bucket, by name. It is safe for concurrent use.
type Coverage map[string]*atomic.Int64

// newCoverage has the given names, and those of the phrases.
func newCoverage(phrases map[string]string, names ...string) Coverage {
	c := Coverage{}
	for _, name := range slices.AppendSeq(names, maps.Keys(phrases)) {
		c[name] = new(atomic.Int64)
	}
	return c
}

func (c Coverage) count(name string) { c[name].Add(1) }

// watch counts the phrases in a line, by their names.
func (c Coverage) watch(phrases map[string]string, line string) {
	for name, phrase := range phrases {
		if strings.Contains(line, phrase) {
			c.count(name)
		}
	}
}

func (c Coverage) String() string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(c)) {
		parts = append(parts, fmt.Sprint(c[name].Load(), " ", name))
	}
	return strings.Join(parts, ", ")
}
