package serde

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/internal/schema/formats"
	"github.com/moldau/moldau/internal/schema/protoschema"
)

// Latest stands for the newest version of a subject.
const Latest = -1

var (
	// ErrNoSchema is the error for data that is not in the wire format.
	ErrNoSchema = errors.New("the data does not start with a schema id")
	// ErrNotFound is wrapped by the error for a schema, subject or version that the registry lacks.
	ErrNotFound = errors.New("not found in the registry")
	// ErrUnavailable is wrapped by the error of a registry that cannot be reached or has failed. The
	// same call may succeed later.
	ErrUnavailable = errors.New("the schema registry is unavailable")
)

// A Registry fetches schemas from a schema registry, with all that they refer to, and caches them. It
// is safe for concurrent use, and holds nothing that needs closing.
type Registry struct {
	client     *sr.Client
	schemas    cache[tagKey, *Schema]
	references cache[versionKey, sr.Schema]
}

// Ids are unique only within a context.
type tagKey struct {
	context string
	tag     schema.Tag
}

type versionKey struct {
	subject string
	version int
}

// NewRegistry returns a Registry that uses client, which has the addresses, the credentials and the
// timeout of a request.
func NewRegistry(client *sr.Client) *Registry { return &Registry{client: client} }

// Open splits a record's key or value into its schema and its payload. Of subject only the context
// counts, as in ":.staging:orders-value", so it can be empty.
func (r *Registry) Open(ctx context.Context, subject string, data []byte) (s *Schema, payload []byte, err error) {
	tag, payload, ok := schema.CutTag(data)
	if !ok {
		return nil, nil, ErrNoSchema
	}
	s, err = r.tagged(ctx, subject, tag)
	return s, payload, err
}

func (r *Registry) tagged(ctx context.Context, subject string, tag schema.Tag) (*Schema, error) {
	in, _ := schema.SplitSubject(subject)
	if s, ok := r.schemas.peek(tagKey{in, tag}); ok { // saves allocating the method value
		return s, nil
	}
	return r.schemas.get(ctx, tagKey{in, tag}, r.fetch)
}

// OpenKey is Open for the key of a record, whose schema may also be named by a header.
func (r *Registry) OpenKey(ctx context.Context, record *kgo.Record) (s *Schema, payload []byte, err error) {
	return r.Open(ctx, "", withHeader(record, schema.KeyHeader, record.Key))
}

// OpenValue is Open for the value of a record, whose schema may also be named by a header.
func (r *Registry) OpenValue(ctx context.Context, record *kgo.Record) (s *Schema, payload []byte, err error) {
	return r.Open(ctx, "", withHeader(record, schema.ValueHeader, record.Value))
}

// withHeader puts the prefix back that a serializer has moved to a header.
func withHeader(record *kgo.Record, name string, data []byte) []byte {
	for _, h := range slices.Backward(record.Headers) {
		if h.Key == name && data != nil {
			return slices.Concat(h.Value, data)
		}
	}
	return data
}

// Version returns a version of a subject, or with Latest its newest. It asks the registry each time.
func (r *Registry) Version(ctx context.Context, subject string, version int) (*Schema, error) {
	found, err := r.client.SchemaByVersion(ctx, subject, version)
	if err != nil {
		return nil, fmt.Errorf("subject %s: %w", subject, classify(err))
	}
	return r.known(ctx, subject, found)
}

// Lookup returns the schema that is registered under subject and equals s. It asks the registry each time.
func (r *Registry) Lookup(ctx context.Context, subject string, s sr.Schema) (*Schema, error) {
	found, err := r.client.LookupSchema(ctx, subject, s)
	if err != nil {
		return nil, fmt.Errorf("subject %s: %w", subject, classify(err))
	}
	return r.known(ctx, subject, found)
}

// Register adds s to subject unless it is there. It asks the registry each time.
func (r *Registry) Register(ctx context.Context, subject string, s sr.Schema) (*Schema, error) {
	id, err := r.client.RegisterSchema(ctx, subject, s, -1, -1)
	if err != nil {
		return nil, fmt.Errorf("cannot register a schema under %s: %w", subject, classify(err))
	}
	in, _ := schema.SplitSubject(subject)
	key := tagKey{in, schema.Tag{ID: int32(id)}}
	cached, ok := r.schemas.peek(key)
	switch {
	case ok && cached.text == s.Schema:
		return cached, nil
	case ok, s.Type == sr.TypeProtobuf && protoschema.MayHaveMaps(s.Schema): // the stored text decides message indexes
		stored, _, err := r.fetch(ctx, key)
		if err != nil {
			return nil, err
		}
		return r.keep(key, stored)
	}
	own, err := r.parse(ctx, in, id, s)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", key.tag, err)
	}
	return r.keep(key, own)
}

// known parses a schema that the registry has just returned, unless it is cached.
func (r *Registry) known(ctx context.Context, subject string, found sr.SubjectSchema) (*Schema, error) {
	in, _ := schema.SplitSubject(cmp.Or(found.Subject, subject)) // the registry may have looked in other contexts
	key := tagKey{in, schema.Tag{ID: int32(found.ID)}}
	if s, ok := r.schemas.peek(key); ok && s.text == found.Schema.Schema {
		return s, nil
	}
	s, err := r.parse(ctx, in, found.ID, found.Schema)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", key.tag, err)
	}
	s.served = true
	return r.keep(key, s)
}

// keep caches a schema, unless the registry has served another under its id before. Records of both
// then carry that id, so no reader could tell them apart.
func (r *Registry) keep(key tagKey, s *Schema) (*Schema, error) {
	old, ok := r.schemas.peek(key)
	switch {
	case ok && old.text == s.text:
		return old, nil
	case ok && old.served && s.served && old.parsed.Normalized() != s.parsed.Normalized():
		return nil, fmt.Errorf("%w: %s now stands for another schema than before; restore the registry's topic, or restart this program to accept that",
			ErrUnavailable, key.tag)
	}
	r.schemas.put(key, s, s.size, nil)
	return s, nil
}

func (r *Registry) fetch(ctx context.Context, key tagKey) (s *Schema, size int, err error) {
	if key.context != schema.DefaultContext {
		ctx = sr.WithParams(ctx, sr.Subject(schema.Qualify(key.context, "")))
	}
	found := sr.SubjectSchema{ID: int(key.tag.ID)}
	if key.tag.ID < 0 {
		found, err = r.client.SchemaByGUID(ctx, key.tag.UUID())
	} else {
		found.Schema, err = r.client.SchemaByID(ctx, found.ID)
	}
	if err != nil {
		return nil, 0, fmt.Errorf("%s: %w", key.tag, classify(err))
	}
	in := key.context
	if found.Subject != "" { // a GUID is the same in every context, but references are not
		in, _ = schema.SplitSubject(found.Subject)
	}
	if s, err = r.parse(ctx, in, found.ID, found.Schema); err != nil {
		return nil, 0, fmt.Errorf("%s: %w", key.tag, err)
	}
	s.served = true
	return s, s.size, nil
}

func (r *Registry) parse(ctx context.Context, in string, id int, s sr.Schema) (*Schema, error) {
	imports, err := schema.Imports(qualified(in, s.References), func(ref schema.Reference) (string, []schema.Reference, error) {
		target, err := r.references.get(ctx, versionKey{ref.Subject, ref.Version}, r.fetchReference)
		in, _ := schema.SplitSubject(ref.Subject)
		return target.Schema, qualified(in, target.References), err
	})
	if err != nil {
		return nil, err
	}
	src := schema.Source{Format: schema.Format(s.Type.String()), Text: s.Schema, Imports: imports}
	memory, err := budget.Memory.Take(ctx, formats.ParseCost(src))
	if err != nil {
		return nil, fmt.Errorf("%w: cannot parse the schema: %w", ErrUnavailable, err) // so that no record is blamed
	}
	parsed, err := formats.Parse(src)
	if err != nil {
		memory.Release()
		return nil, err
	}
	size := len(s.Schema)
	for _, im := range imports {
		size += len(im.Text)
	}
	result := &Schema{id: id, format: s.Type, parsed: parsed, size: size, text: s.Schema, imports: imports}
	keepCharged(ctx, result, memory)
	return result, nil
}

// keepCharged gives back the memory for parsing s. In a server, whose users have a cache each, what a
// large schema keeps counts against its user for as long as it exists.
func keepCharged(ctx context.Context, s *Schema, memory *budget.Hold) {
	const chargedBytesMin = 64 << 10
	kept := memory.Amount() / 4
	if kept < chargedBytesMin || !budget.HasPrincipal(ctx) {
		memory.Release()
		return
	}
	memory.Shrink(memory.Amount() - kept)
	runtime.AddCleanup(s, (*budget.Hold).Release, memory)
}

// fetchReference includes soft-deleted versions, because old records still need them.
func (r *Registry) fetchReference(ctx context.Context, key versionKey) (sr.Schema, int, error) {
	found, err := r.client.SchemaByVersion(sr.WithParams(ctx, sr.ShowDeleted), key.subject, key.version)
	return found.Schema, len(found.Schema.Schema), classify(err)
}

func qualified(in string, references []sr.SchemaReference) []schema.Reference {
	all := make([]schema.Reference, len(references))
	for i, ref := range references {
		all[i] = schema.Reference{Name: ref.Name, Subject: schema.Qualify(in, ref.Subject), Version: ref.Version}
	}
	return all
}

// classify adds ErrNotFound or ErrUnavailable to an error of the client, if one applies.
func classify(err error) error {
	response, responded := errors.AsType[*sr.ResponseError](err)
	switch {
	case err == nil:
		return nil
	case !responded:
		return fmt.Errorf("%w: %w", ErrUnavailable, redacted{err})
	case response.StatusCode >= 500, response.StatusCode == http.StatusTooManyRequests, response.StatusCode == http.StatusRequestTimeout:
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	case response.StatusCode == http.StatusNotFound && response.ErrorCode > http.StatusNotFound:
		return fmt.Errorf("%w: %w", ErrNotFound, err)
	}
	return err
}

// redacted hides the login in the URL that the client's errors quote.
type redacted struct{ error }

func (e redacted) Unwrap() error { return e.error }

func (e redacted) Error() string {
	parts := strings.Split(e.error.Error(), "://")
	for i, part := range parts[1:] {
		authority, _, _ := strings.Cut(part, "/")
		parts[i+1] = part[strings.LastIndexByte(authority, '@')+1:]
	}
	return strings.Join(parts, "://")
}
