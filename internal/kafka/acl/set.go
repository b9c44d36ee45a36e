package acl

import (
	"iter"
	"strings"

	"github.com/tidwall/btree"
)

// Set is an immutable set of rules; nil is the empty one. A change makes a new Set that shares most
// of its memory, so a cached decision is valid for as long as the pointer is the same.
type Set struct {
	// rules is a *tree. The interface, and methods that are not inlined, keep every importer from
	// compiling the tree again: see package ordered.
	rules any
}

type tree = btree.BTreeG[Rule]

// With returns s with r added.
//
//go:noinline
func (s *Set) With(r Rule) *Set {
	next := s.edit()
	next.rules.(*tree).Set(r)
	return next
}

// Without returns s with r removed.
//
//go:noinline
func (s *Set) Without(r Rule) *Set {
	next := s.edit()
	if next.rules.(*tree).Delete(r); next.Len() == 0 {
		return nil
	}
	return next
}

func (s *Set) edit() *Set {
	if s == nil {
		return &Set{rules: btree.NewBTreeGOptions(less, btree.Options{Degree: 16, NoLocks: true})}
	}
	head := *s.rules.(*tree) // Copy writes to its receiver, which other goroutines are reading
	return &Set{rules: head.Copy()}
}

// Len returns the number of rules.
//
//go:noinline
func (s *Set) Len() int {
	if s == nil {
		return 0
	}
	return s.rules.(*tree).Len()
}

// Has reports whether r is in the set.
//
//go:noinline
func (s *Set) Has(r Rule) bool {
	if s == nil {
		return false
	}
	_, ok := s.rules.(*tree).Get(r)
	return ok
}

// All returns the rules, ordered by resource type, pattern type, name and principal.
func (s *Set) All() iter.Seq[Rule] {
	return func(yield func(Rule) bool) { s.scan(yield) }
}

//go:noinline
func (s *Set) scan(yield func(Rule) bool) {
	if s != nil {
		s.rules.(*tree).Scan(yield)
	}
}

// from returns the rules that are not less than first.
func (s *Set) from(first Rule) iter.Seq[Rule] {
	return func(yield func(Rule) bool) {
		if s != nil {
			s.rules.(*tree).Ascend(first, yield)
		}
	}
}

// hasPattern reports whether any rule has the resource type, pattern type and name of p, whose
// other fields are zero.
func (s *Set) hasPattern(p Rule) bool {
	for r := range s.from(p) {
		return r.samePattern(p)
	}
	return false
}

// patterns returns the patterns that match a resource and have rules, as rules whose other fields
// are zero.
func (s *Set) patterns(resource ResourceType, name string) iter.Seq[Rule] {
	return func(yield func(Rule) bool) {
		for _, literal := range [...]string{name, Wildcard} {
			if p := (Rule{Resource: resource, Pattern: Literal, Name: literal}); s.hasPattern(p) && !yield(p) {
				return
			}
		}
		for prefix := s.longestPrefix(resource, name); prefix != ""; prefix = s.longestPrefix(resource, prefix[:len(prefix)-1]) {
			if !yield(Rule{Resource: resource, Pattern: Prefixed, Name: prefix}) {
				return
			}
		}
	}
}

// afterPrincipals sorts after every principal, because UTF-8 never has this byte.
const afterPrincipals = "\xff"

// longestPrefix returns the longest name of a Prefixed rule that name begins with, or "".
func (s *Set) longestPrefix(resource ResourceType, name string) string {
	for s != nil && name != "" {
		var before Rule
		s.rules.(*tree).Descend(Rule{Resource: resource, Pattern: Prefixed, Name: name, Principal: afterPrincipals}, func(r Rule) bool {
			before = r
			return false
		})
		if before.Resource != resource || before.Pattern != Prefixed {
			break
		}
		if strings.HasPrefix(name, before.Name) {
			return before.Name
		}
		// A longer prefix of name would sort between the two.
		name = commonPrefix(name, before.Name)
	}
	return ""
}

func commonPrefix(a, b string) string {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return a[:n]
}
