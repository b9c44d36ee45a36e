package contract

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/internal/schema"
)

// withheldCause stands for a cause that would quote a schema which the producer may not read.
const withheldCause = "the cause is shown only with Describe on the topics of the schema's subject and of those that it refers to"

// explain returns the text of an error of the answer's schema, if the producer may read that schema.
// The broker reads schemas with its own login, and an alias or a reference can lead to anybody's.
func (b *Batch) explain(a *answer, cause error) string {
	if slices.ContainsFunc(a.guards, func(topic string) bool { return !b.MayDescribe(topic) }) {
		return withheldCause
	}
	return cause.Error()
}

// guardsOf returns the topics that guard a schema of subject, and all schemas that it refers to.
func (r *restRegistry) guardsOf(ctx context.Context, subject string, id int) ([]string, error) {
	root, err := r.client.SchemaByID(ctx, id)
	if err != nil {
		return nil, err
	}
	guards := []string{schema.GuardingTopic(subject)}
	pending, seen := referencesOf(schema.DefaultContext, root), map[sr.SchemaReference]bool{}
	for ; len(pending) > 0 && len(seen) <= schema.ImportsMax; pending = pending[1:] { // a schema with more does not parse
		ref := pending[0]
		if seen[ref] {
			continue
		}
		seen[ref] = true
		found, err := r.client.SchemaByVersion(sr.WithParams(ctx, sr.ShowDeleted), ref.Subject, ref.Version)
		if err != nil {
			return nil, err
		}
		guards = append(guards, schema.GuardingTopic(found.Subject)) // which differs from ref's for an alias
		in, _ := schema.SplitSubject(ref.Subject)
		pending = append(pending, referencesOf(in, found.Schema)...)
	}
	slices.Sort(guards)
	return slices.Compact(guards), nil
}

// referencesOf returns the references of a schema in a context, with their subjects in full form.
func referencesOf(context string, s sr.Schema) []sr.SchemaReference {
	references := slices.Clone(s.References)
	for i := range references {
		references[i].Subject = schema.Qualify(context, references[i].Subject)
	}
	return references
}
