package api

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/client/admin/filter"
	"github.com/moldau/moldau/internal/client/admin/records"
	"github.com/moldau/moldau/internal/console/mask"
	"github.com/moldau/moldau/internal/schema/jsontree"
	"github.com/moldau/moldau/serde"
)

// smallMaskBytes is the size of data whose tree need not count in the memory budget.
const smallMaskBytes = 4 << 10

// A lens is the only way from a stored record to a filter or a response. It applies the caller's
// masking rules; all that renders a record takes the visibleRecord which it returns.
// It belongs to one goroutine.
type lens struct {
	policy  mask.Policy
	formats RecordFormatParams
	decoder *records.Decoder // its formats are set for each use
	aliases map[*serde.Schema]mask.Aliases
}

func newLens(ctx context.Context, schemas *serde.Registry, formats RecordFormatParams) *lens {
	return &lens{policy: policyOf(ctx), formats: formats, decoder: &records.Decoder{Registry: schemas, BytesMax: decodeBytesMax}}
}

// A visibleRecord has nothing that its caller may not see.
type visibleRecord struct {
	*kgo.Record
	key, value cover
	headers    map[int]cover // by index, for those that are covered
}

// The values of Payload.Masked.
const (
	maskedFields = "fields"
	maskedWhole  = "whole"
	maskedBytes  = "bytes"
)

// A cover describes the text that stands in place of stored bytes. It is zero if they are visible.
type cover struct {
	masked   string
	format   string // of what the text was made from
	schemaID int
	cause    string // why data that a rule does not hide whole is hidden; it never quotes the data
}

func (v *visibleRecord) cover(p records.Part) cover {
	if p == records.Key {
		return v.key
	}
	return v.value
}

func (v *visibleRecord) isMasked() bool {
	return v.key.masked != "" || v.value.masked != "" || len(v.headers) > 0
}

// show does not change r. It fails only if the server is short of memory.
func (l *lens) show(ctx context.Context, r *kgo.Record) (v visibleRecord, err error) {
	m := l.policy.Of(r.Topic, r.Headers).Mask()
	if m.IsZero() {
		return visibleRecord{Record: r}, nil
	}
	v = visibleRecord{Record: new(*r), headers: map[int]cover{}}
	if v.Key, v.key, err = l.maskPart(ctx, r, records.Key, m.Key()); err != nil {
		return visibleRecord{}, err
	}
	if v.Value, v.value, err = l.maskPart(ctx, r, records.Value, m.Value()); err != nil {
		return visibleRecord{}, err
	}
	v.Headers = slices.Clone(r.Headers)
	for i, h := range r.Headers {
		text, c, err := maskData(ctx, h.Value, m.Header(h.Key))
		if err != nil {
			return visibleRecord{}, err
		}
		if c.masked != "" {
			v.Headers[i].Value, v.headers[i] = text, c
		}
	}
	return v, nil
}

// maskPart ignores the format that was asked for. It withholds the bytes of data with a schema even if
// no field is selected, because they can have fields that the schema lacks.
func (l *lens) maskPart(ctx context.Context, r *kgo.Record, p records.Part, m mask.Part) ([]byte, cover, error) {
	if !m.Reads() {
		return maskData(ctx, *p.Of(r), m)
	}
	l.decoder.KeyFormat, l.decoder.ValueFormat = records.Auto, records.Auto
	decoded, hasSchema := l.decoder.Decode(ctx, r, p)
	switch {
	case !hasSchema:
		return maskData(ctx, *p.Of(r), m)
	case budget.IsBusy(decoded.Err):
		return nil, cover{}, decoded.Err
	case errors.Is(decoded.Err, serde.ErrUnavailable):
		return unreadable("the schema registry does not respond")
	case errors.Is(decoded.Err, records.ErrNoRegistry):
		return unreadable(records.ErrNoRegistry.Error())
	case decoded.Err != nil:
		return unreadable("its schema cannot be read, or does not fit it")
	}
	if decoded.Type == sr.TypeAvro {
		aliases, ok := l.aliasesOf(ctx, r, p)
		if !ok {
			return unreadable("its schema cannot be read")
		}
		m = m.With(aliases)
	}
	text, c, err := maskData(ctx, decoded.JSON, m)
	if c.masked == "" {
		c.masked = maskedBytes
	}
	if c.masked != maskedWhole {
		c.format, _ = asText(nil, records.Auto, &decoded)
		c.schemaID = decoded.SchemaID
	}
	return text, c, err
}

// aliasesOf takes a part that has just been decoded as Avro, so the registry has its schema cached.
func (l *lens) aliasesOf(ctx context.Context, r *kgo.Record, p records.Part) (mask.Aliases, bool) {
	const schemasMax = 64
	open := l.decoder.Registry.OpenValue
	if p == records.Key {
		open = l.decoder.Registry.OpenKey
	}
	s, _, err := open(ctx, r)
	if err != nil {
		return nil, false
	}
	if known, ok := l.aliases[s]; ok {
		return known, true
	}
	aliases := mask.Aliases{}
	text, references := s.Source()
	for _, source := range append(slices.Collect(maps.Values(references)), text) {
		if !aliases.AddAvro(source) {
			return nil, false
		}
	}
	if l.aliases == nil || len(l.aliases) == schemasMax {
		l.aliases = map[*serde.Schema]mask.Aliases{}
	}
	l.aliases[s] = aliases
	return aliases, true
}

func maskData(ctx context.Context, data []byte, m mask.Part) ([]byte, cover, error) {
	if m.Reads() && len(data) > decodeBytesMax {
		return unreadable("it is too large")
	}
	if m.Reads() && len(data) > smallMaskBytes {
		memory, err := budget.Memory.Take(ctx, jsontree.Cost(data)+2*int64(len(data)))
		if budget.IsBusy(err) {
			return nil, cover{}, err
		} else if err != nil {
			return unreadable("it is too large")
		}
		defer memory.Release()
	}
	switch text, outcome := m.Apply(data); outcome {
	case mask.Unchanged:
		return text, cover{}, nil
	case mask.Fields:
		return text, cover{masked: maskedFields, format: "json"}, nil
	case mask.Hidden:
		return text, cover{masked: maskedWhole, format: "text"}, nil
	}
	return unreadable("it is not a well-formed JSON object or array")
}

func unreadable(why string) ([]byte, cover, error) {
	return []byte(mask.Text), cover{masked: maskedWhole, format: "text", cause: "it is hidden, because it may have masked fields and " + why}, nil
}

// decoderOf returns the decoder for v, until the lens is used again. It leaves covered parts as they are.
func (l *lens) decoderOf(v visibleRecord) *records.Decoder {
	d := l.decoder
	d.KeyFormat, d.ValueFormat = l.formats.KeyFormat, l.formats.ValueFormat
	if v.key.masked != "" {
		d.KeyFormat = records.Text
	}
	if v.value.masked != "" {
		d.ValueFormat = records.Text
	}
	return d
}

// match applies a filter to what is visible of r, so neither its result nor its error tells more.
func (l *lens) match(ctx context.Context, f *filter.Filter, r *kgo.Record) (bool, error) {
	v, err := l.show(ctx, r)
	if err != nil {
		return false, err
	}
	matches, err := l.decoderOf(v).Match(ctx, f, v.Record)
	if _, usesValue, _ := f.Uses(); !matches && usesValue && v.value.cause != "" {
		return false, fmt.Errorf("the value: %s", v.value.cause)
	}
	return matches, err
}

// mark says in a payload what the cover has done. p is nil for null, which is never covered.
func (c cover) mark(p *Payload) *Payload {
	if c.masked == "" {
		return p
	}
	p.Masked, p.Format, p.Error, p.Base64 = c.masked, c.format, c.cause, ""
	if c.schemaID > 0 {
		p.SchemaID = new(c.schemaID)
	}
	return p
}
