package schema

import (
	"fmt"
	"slices"
	"strings"
)

// A Reference names a version of a subject that a schema refers to.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

func (r Reference) String() string { return fmt.Sprintf("%s version %d", r.Subject, r.Version) }

// A Fetch returns the text of a referenced schema and its own references.
type Fetch func(Reference) (text string, references []Reference, err error)

// Imports fetches all that references lead to, in the order of Source.Imports. If two references have
// the same name, the first one counts. An error of fetch is wrapped.
func Imports(references []Reference, fetch Fetch) ([]Import, error) {
	r := resolver{fetch: fetch, seen: map[string]bool{}}
	if err := r.resolve(references, nil); err != nil {
		return nil, err
	}
	return r.imports, nil
}

type resolver struct {
	fetch   Fetch
	seen    map[string]bool // by name
	imports []Import
	bytes   int
}

func (r *resolver) resolve(references, path []Reference) error {
	for _, ref := range references {
		switch {
		case slices.ContainsFunc(path, func(p Reference) bool { return p.Subject == ref.Subject && p.Version == ref.Version }):
			return fmt.Errorf("the references are circular: %s", chain(append(path, ref)))
		case r.seen[ref.Name]:
			continue
		case len(path) == ReferenceDepthMax:
			return fmt.Errorf("the references of %s are more than %d deep", path[0], ReferenceDepthMax)
		case len(r.seen) == ImportsMax:
			return fmt.Errorf("the schema refers to more than %d schemas", ImportsMax)
		}
		r.seen[ref.Name] = true
		text, further, err := r.fetch(ref)
		if err != nil {
			return fmt.Errorf("reference %q to %s: %w", ref.Name, ref, err)
		}
		if r.bytes += len(text); r.bytes > ImportBytesMax {
			return fmt.Errorf("the schemas that it refers to have more than %d MiB", ImportBytesMax>>20)
		}
		if err := r.resolve(further, append(path, ref)); err != nil {
			return err
		}
		r.imports = append(r.imports, Import{ref.Name, text})
	}
	return nil
}

func chain(path []Reference) string {
	names := make([]string, len(path))
	for i, ref := range path {
		names[i] = ref.String()
	}
	return strings.Join(names, " -> ")
}
