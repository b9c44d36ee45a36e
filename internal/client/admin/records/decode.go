package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/admin/filter"
	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/serde"
)

// outageTime is how long a Decoder does not ask about new ids after the registry has failed, so that a
// run of records does not wait for a timeout each.
const outageTime = 10 * time.Second

const decodeFactor = 8

// ErrNoRegistry is the error for data with a schema id when there is no registry to ask.
var ErrNoRegistry = errors.New("no schema registry is configured")

// A Part is the key or the value of a record.
type Part bool

// The parts.
const (
	Key   Part = true
	Value Part = false
)

func (p Part) String() string {
	if p == Key {
		return "key"
	}
	return "value"
}

// Of returns this part of r.
func (p Part) Of(r *kgo.Record) *[]byte {
	if p == Key {
		return &r.Key
	}
	return &r.Value
}

// Tag returns what names the schema of this part of r, in its first bytes or in a header. No registry
// gives out the id 0, with which small binary integers start.
func (p Part) Tag(r *kgo.Record) (schema.Tag, bool) {
	data, header := *p.Of(r), schema.ValueHeader
	if p == Key {
		header = schema.KeyHeader
	}
	for _, h := range slices.Backward(r.Headers) {
		if h.Key == header && data != nil {
			data = h.Value
			break
		}
	}
	tag, _, ok := schema.CutTag(data)
	return tag, ok && tag.ID != 0
}

// Decoded is a key or value that carries a schema id, or is read as a number.
type Decoded struct {
	SchemaID int // 0 if only its GUID is known
	Type     sr.SchemaType
	JSON     []byte
	Err      error // why there is no JSON and no Type
}

// A Decoder turns keys and values that carry a schema id into JSON. It belongs to one goroutine.
type Decoder struct {
	// Registry may be nil.
	Registry *serde.Registry
	// BytesMax, unless it is 0, is the size of the largest key or value that is decoded. Decoding
	// one may then take decodeFactor times as much memory.
	BytesMax int
	// KeyFormat and ValueFormat, unless they are Auto, take the place of schemas.
	KeyFormat, ValueFormat Format

	known       map[schema.Tag]bool // those that the registry has cached
	outage      error
	outageUntil time.Time
	key, value  reservation // of the last that were decoded
}

// Decode returns false for data that has no schema id, and is not to be read as a number. It takes its
// memory from budget.Memory, where the result counts until the same part of another record is decoded,
// or ctx ends.
func (d *Decoder) Decode(ctx context.Context, r *kgo.Record, p Part) (Decoded, bool) {
	if f := d.Format(p); f != "" && f != Auto {
		return f.decode(p, *p.Of(r))
	}
	tag, ok := p.Tag(r)
	if !ok {
		return Decoded{}, false
	}
	s, payload, err := d.open(ctx, r, p, tag)
	if err != nil {
		return Decoded{SchemaID: max(0, int(tag.ID)), Err: err}, true
	}
	memory := &d.value
	if p == Key {
		memory = &d.key
	}
	memory.release()
	text, err := s.Within(memory.reserver(ctx, decodeFactor*int64(d.BytesMax))).ToJSON(nil, payload)
	memory.keep(ctx, text)
	if memory.refused != nil {
		return Decoded{SchemaID: s.ID(), Err: &tooCostlyError{p, memory.refused}}, true
	}
	if err != nil {
		return Decoded{SchemaID: s.ID(), Err: fmt.Errorf("the %s does not fit %s: %w", p, tag, err)}, true
	}
	return Decoded{SchemaID: s.ID(), Type: s.Type(), JSON: text}, true
}

// A tooCostlyError is for data that has a known schema, and was not decoded for lack of memory.
type tooCostlyError struct {
	part  Part
	cause error
}

func (e *tooCostlyError) Error() string {
	return fmt.Sprintf("the %s was not decoded: %v", e.part, e.cause)
}
func (e *tooCostlyError) Unwrap() error { return e.cause }

func (d *Decoder) open(ctx context.Context, r *kgo.Record, p Part, tag schema.Tag) (s *serde.Schema, payload []byte, err error) {
	switch size := len(*p.Of(r)); {
	case d.Registry == nil:
		return nil, nil, fmt.Errorf("the %s has %s, but %w", p, tag, ErrNoRegistry)
	case d.BytesMax > 0 && size > d.BytesMax:
		return nil, nil, fmt.Errorf("the %s has %s; at most %s are decoded", p, prose.Bytes(int64(size)), prose.Bytes(int64(d.BytesMax)))
	case d.outage != nil && !d.known[tag] && time.Now().Before(d.outageUntil):
		return nil, nil, d.outage
	case p == Key:
		s, payload, err = d.Registry.OpenKey(ctx, r)
	default:
		s, payload, err = d.Registry.OpenValue(ctx, r)
	}
	switch {
	case errors.Is(err, serde.ErrUnavailable):
		d.outage, d.outageUntil = err, time.Now().Add(outageTime)
	case err == nil && d.known == nil:
		d.known = map[schema.Tag]bool{tag: true}
	case err == nil:
		d.known[tag] = true
	}
	return s, payload, err
}

// Record returns r with JSON for those of the parts that can be decoded, and the error of the first that
// has a schema id and cannot. It returns r itself if nothing was decoded.
func (d *Decoder) Record(ctx context.Context, r *kgo.Record, parts ...Part) (_ *kgo.Record, err error) {
	shown := r
	for _, p := range parts {
		decoded, ok := d.Decode(ctx, r, p)
		if !ok || decoded.Err != nil {
			err = cmp.Or(err, decoded.Err)
			continue
		}
		if shown == r {
			shown = new(*r)
		}
		*p.Of(shown) = decoded.JSON
	}
	return shown, err
}

// Match applies a filter to r, decoded as far as the filter reads it. Data that cannot be decoded is
// passed as it is, since binary data can look as if it had a schema id.
func (d *Decoder) Match(ctx context.Context, f *filter.Filter, r *kgo.Record) (bool, error) {
	parts := make([]Part, 0, 2)
	key, value, _ := f.Uses()
	if value {
		parts = append(parts, Value)
	}
	if key {
		parts = append(parts, Key)
	}
	shown, undecoded := d.Record(ctx, r, parts...)
	if _, costly := errors.AsType[*tooCostlyError](undecoded); costly || budget.IsBusy(undecoded) {
		return false, undecoded
	}
	matches, err := f.MatchContext(ctx, shown)
	if err != nil && undecoded != nil {
		return false, fmt.Errorf("%w (%w)", err, undecoded)
	}
	if !matches && f.SearchText() != "" && errors.Is(undecoded, serde.ErrUnavailable) {
		return false, fmt.Errorf("it could not be decoded for the search: %w", undecoded)
	}
	return matches, err
}

// Line returns the line of r with what can be decoded, and the error of the first part that cannot.
func (d *Decoder) Line(ctx context.Context, r *kgo.Record) (Line, error) {
	line := NewLine(r)
	key, _ := d.Decode(ctx, r, Key)
	if key.Err == nil {
		line.KeySchemaID, line.KeyDecoded = key.SchemaID, key.JSON
	}
	value, _ := d.Decode(ctx, r, Value)
	if value.Err == nil {
		line.ValueSchemaID, line.ValueDecoded = value.SchemaID, value.JSON
	}
	return line, cmp.Or(value.Err, key.Err)
}

// Outage returns the last error of a registry that was unavailable, or nil.
func (d *Decoder) Outage() error { return d.outage }
