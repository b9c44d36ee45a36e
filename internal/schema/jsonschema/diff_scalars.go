package jsonschema

import (
	"cmp"
	"maps"
	"math/big"
	"slices"
	"strings"

	validator "github.com/santhosh-tekuri/jsonschema/v6"
)

// limit compares a keyword that is a lower or an upper bound; its name says which.
func limit(kind, keyword string, r, w *big.Rat) *finding {
	change, tighter := "_INCREASED", 1
	if strings.Contains(kind, "MAX") {
		change, tighter = "_DECREASED", -1
	}
	switch {
	case r == nil:
	case w == nil:
		return added(kind, keyword, decimal(r))
	case r.Cmp(w) == tighter:
		return changed(kind+change, keyword, decimal(r), decimal(w))
	}
	return nil
}

func countLimit(kind, keyword string, r, w *int) *finding {
	rat := func(i *int) *big.Rat {
		if i == nil {
			return nil
		}
		return big.NewRat(int64(*i), 1)
	}
	return limit(kind, keyword, rat(r), rat(w))
}

func added(kind, keyword, value string) *finding {
	return reason(kind+"_ADDED", keyword, "has %s %.200s in "+reader+" and none in "+writer, keyword, value)
}

func changed(kind, keyword, r, w string) *finding {
	return reason(kind, keyword, "has %s %.200s in "+reader+" and %.200s in "+writer, keyword, r, w)
}

func decimal(r *big.Rat) string {
	digits, _ := r.FloatPrec()
	return r.FloatString(digits)
}

func stringRules(r, w *validator.Schema) *finding {
	var pattern *finding
	switch {
	case r.Pattern == nil:
	case w.Pattern == nil:
		pattern = added("PATTERN", "pattern", r.Pattern.String())
	case r.Pattern.String() != w.Pattern.String():
		pattern = changed("PATTERN_CHANGED", "pattern", r.Pattern.String(), w.Pattern.String())
	}
	return all(
		countLimit("MAX_LENGTH", "maxLength", r.MaxLength, w.MaxLength),
		countLimit("MIN_LENGTH", "minLength", r.MinLength, w.MinLength),
		pattern)
}

func numberRules(reading, writing *shape) *finding {
	r, w := reading.s, writing.s
	var narrowed *finding
	if reading.form == "integer" && writing.form != "integer" {
		narrowed = reason("TYPE_NARROWED", "", "is an integer in "+reader+" and any number in "+writer)
	}
	// An exclusive bound implies the inclusive one, which matters in draft 4, where a flag turns one
	// into the other.
	return all(narrowed,
		limit("MAXIMUM", "maximum", r.Maximum, cmp.Or(w.Maximum, w.ExclusiveMaximum)),
		limit("MINIMUM", "minimum", r.Minimum, cmp.Or(w.Minimum, w.ExclusiveMinimum)),
		limit("EXCLUSIVE_MAXIMUM", "exclusiveMaximum", r.ExclusiveMaximum, w.ExclusiveMaximum),
		limit("EXCLUSIVE_MINIMUM", "exclusiveMinimum", r.ExclusiveMinimum, w.ExclusiveMinimum),
		multipleOf(r.MultipleOf, w.MultipleOf))
}

func multipleOf(r, w *big.Rat) *finding {
	switch {
	case r == nil:
		return nil
	case w == nil:
		return added("MULTIPLE_OF", "multipleOf", decimal(r))
	case new(big.Rat).Quo(w, r).IsInt():
		return nil
	case new(big.Rat).Quo(r, w).IsInt():
		return changed("MULTIPLE_OF_EXPANDED", "multipleOf", decimal(r), decimal(w))
	}
	return changed("MULTIPLE_OF_CHANGED", "multipleOf", decimal(r), decimal(w))
}

func (d *differ) enum(r, w *validator.Schema) *finding {
	readable, written := allowedValues(r), allowedValues(w)
	d.steps += (len(readable) + len(written)) / 8
	missing := without(written, readable)
	if len(missing) == 0 {
		return nil
	}
	kind, keyword := "ENUM_ARRAY_CHANGED", "enum"
	if len(without(readable, written)) == 0 {
		kind = "ENUM_ARRAY_NARROWED"
	}
	if r.Const != nil {
		keyword = "const"
	}
	return reason(kind, keyword, "can be %.500s in "+writer+" but not in "+reader, strings.Join(missing[:min(len(missing), 50)], ", "))
}

func allowedValues(s *validator.Schema) []string {
	if s.Const != nil {
		return []string{spell(*s.Const)}
	}
	return sortedKeys(extensionOf(s).enum)
}

func sortedKeys[T any](m map[string]T) []string { return slices.Sorted(maps.Keys(m)) }

func setOf(list []string) map[string]bool {
	set := make(map[string]bool, len(list))
	for _, s := range list {
		set[s] = true
	}
	return set
}

// without returns the elements of a that b lacks.
func without(a, b []string) []string {
	inB := setOf(b)
	return slices.DeleteFunc(slices.Clone(a), func(s string) bool { return inB[s] })
}
