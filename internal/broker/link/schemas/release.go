package schemas

import (
	"context"
	"slices"
	"strings"
)

// End gives every subject the mode that it had before the link.
func (f *Follower) End(ctx context.Context) error {
	return f.release(ctx, func(string) bool { return true })
}

// Release is End for the subjects of the topics that have become writable. It does not need the source.
func (f *Follower) Release(ctx context.Context) error {
	writable := make(map[string]bool)
	for t := range f.pair.Topics() {
		writable[t.Name] = !t.Link.ReadOnly()
	}
	return f.release(ctx, func(name string) bool { return writable[topicOf(name)] })
}

func (f *Follower) release(ctx context.Context, chosen func(name string) bool) (failed error) {
	defer f.closeIdle()
	notes := f.pair.Notes()
	names := slices.DeleteFunc(Kept(notes), func(name string) bool { return !chosen(name) })
	done := make(map[string]*string)
	for i, err := range forEach(names, func(name string) error { return f.target.setMode(ctx, name, notes[notePrefix+name]) }) {
		if err != nil {
			failed = err
			continue
		}
		done[notePrefix+names[i]] = nil
	}
	if err := f.pair.SetNotes(ctx, done); err != nil {
		return err
	}
	return failed
}

// Kept returns the subjects that a link with these notes keeps read-only, sorted.
func Kept(notes map[string]string) (names []string) {
	for note := range notes {
		if name, ok := strings.CutPrefix(note, notePrefix); ok {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
