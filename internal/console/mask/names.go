package mask

import (
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// A glob is a pattern, split at each *.
type glob []string

func newGlob(pattern string) glob { return strings.Split(pattern, "*") }

func (g glob) matches(name string) bool {
	if len(g) == 1 {
		return name == g[0]
	}
	rest, ok := strings.CutPrefix(name, g[0])
	for i := 1; ok && i < len(g)-1; i++ {
		_, rest, ok = strings.Cut(rest, g[i])
	}
	return ok && strings.HasSuffix(rest, g[len(g)-1])
}

// separators join names, as in user[email], ns:email and /user/email, or mark one, as in $email.
const separators = "./:[]$@#"

// fold returns what the spellings of a name have in common, such as card_number, cardNumber and CARD-NUMBER.
func fold(name string) string {
	return strings.Map(func(r rune) rune {
		if r == '_' || r == '-' || strings.ContainsRune(separators, r) || unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) {
			return -1
		}
		return unicode.ToLower(unicode.ToUpper(r))
	}, norm.NFKC.String(name))
}

// A path selects a member by its name, and by names that occur in order anywhere above it. So arrays,
// envelopes and the wrappers of Avro's unions make no difference.
//
// path[last][first] matches the steps from first to last as one name, which flattening makes of them.
type path [][]glob

// newPaths returns what an entry of a rule's fields stands for.
func newPaths(field string) []path {
	var steps []string
	for step := range strings.SplitSeq(field, ".") {
		steps = append(steps, fold(step))
	}
	for len(steps) > 1 && isElement(steps[len(steps)-1]) {
		steps = steps[:len(steps)-1]
	}
	last := steps[len(steps)-1]
	above := slices.DeleteFunc(slices.Clone(steps[:len(steps)-1]), isEnvelope)
	if last == "before" || last == "after" {
		return []path{newPath(append(above, "before")), newPath(append(above, "after"))}
	}
	if len(above) == len(steps)-1 {
		return []path{newPath(steps)}
	}
	return []path{newPath(steps), newPath(append(above, last))}
}

// isEnvelope reports whether a step names one of several places that have the same data: what is
// "after" in one change event is "before" in the next, and may be in its key.
func isEnvelope(step string) bool {
	return slices.Contains([]string{"before", "after", "payload", "key", "value"}, step) || isElement(step)
}

// isElement reports whether a step may stand for an element of an array. All elements are treated alike.
func isElement(step string) bool { return step == "*" || strings.Trim(step, "0123456789") == "" }

func newPath(steps []string) path {
	p := make(path, len(steps))
	for last := range steps {
		for first := range last + 1 {
			p[last] = append(p[last], newGlob(strings.Join(steps[first:last+1], "")))
		}
	}
	return p
}

// advance returns how many steps are matched below a folded name, if done were matched above it.
func (p path) advance(done int, name string) int {
	for last := len(p) - 1; last >= done; last-- {
		for _, steps := range p[last][:done+1] {
			if steps.matches(name) {
				return last + 1
			}
		}
	}
	return done
}

// A place is how far each of some paths is matched at one value of a document.
type place struct {
	paths    []path
	done     []int // by path; shared between places, and never changed
	selected bool  // a path is complete
	aliases  Aliases
}

func rootOf(paths []path) place { return place{paths: paths, done: make([]int, len(paths))} }

// below returns the place of a member. A name with separators counts both as one name and as several.
func (p place) below(name string) place {
	for _, alias := range p.aliases[name] {
		p = p.step(fold(alias))
	}
	if strings.ContainsAny(name, separators) {
		for step := range strings.FieldsFuncSeq(name, func(r rune) bool { return strings.ContainsRune(separators, r) }) {
			p = p.step(fold(step))
		}
	}
	return p.step(fold(name))
}

func (p place) step(name string) place {
	shared := true
	for i, path := range p.paths {
		done := path.advance(p.done[i], name)
		if done == p.done[i] {
			continue
		}
		if shared {
			p.done, shared = slices.Clone(p.done), false
		}
		p.done[i] = done
		p.selected = p.selected || done == len(path)
	}
	return p
}
