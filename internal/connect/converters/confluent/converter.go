package confluent

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/converters/confluent/mapping"
	"github.com/moldau/moldau/internal/connect/converters/confluent/protodata"
	"github.com/moldau/moldau/internal/connect/values"
	"github.com/moldau/moldau/serde"
)

// maxScratch is the largest buffer that a converter keeps between records.
const maxScratch = 1 << 20

// A converter converts the keys or the values of one task.
type converter struct {
	format    format
	subjects  subjects
	transport *http.Transport

	writers values.Cache[writerKey, *writer]
	scratch []byte
}

type writerKey struct {
	topic     string
	schema    *connect.Schema
	keepNulls bool // see nullKeeping
}

// A writer is all that is needed to write the values of one schema to one topic, or why that fails.
type writer struct {
	target
	encode mapping.Encoder
}

func newConverter(cfg connect.Config, part connect.Part, f format) (connect.Converter, error) {
	client, transport, err := newClient(cfg)
	if err := errors.Join(err, checkUnsupported(cfg)); err != nil {
		return nil, err
	}
	return &converter{format: f, transport: transport, subjects: subjects{
		choice: choiceOf(cfg), registry: serde.NewRegistry(client), schemaType: f.schemaType(), part: part,
		strategy:  simpleName(cmp.Or(cfg[string(part)+".subject.name.strategy"], topicName)),
		normalize: cfg.Bool("normalize.schemas"),
		latestTTL: time.Duration(cfg.Int("latest.cache.ttl.sec")) * time.Second,
		targets:   values.Cache[targetKey, target]{MaxEntries: targetsMax},
	}}, nil
}

func (c *converter) Close() error {
	c.transport.CloseIdleConnections()
	return nil
}

// Encode returns nil for a null of any schema, so that a tombstone stays one.
func (c *converter) Encode(ctx context.Context, topic string, d connect.Data) ([]byte, error) {
	if d.Value == nil {
		return nil, nil
	}
	key := writerKey{topic: topic, schema: d.Schema}
	b, err := c.encode(ctx, key, d.Value)
	if errors.Is(err, protodata.ErrNullAsZero) && !c.subjects.byConfig() {
		key.keepNulls = true
		if b, err = c.encode(ctx, key, d.Value); errors.Is(err, serde.ErrNotFound) {
			err = fmt.Errorf("the record has a null, so its nullable fields need the label optional: %w", err)
		}
	}
	return b, err
}

func (c *converter) encode(ctx context.Context, key writerKey, v any) ([]byte, error) {
	w, ok := c.writers.Get(key)
	if !ok || !w.current() {
		var size int
		if w, size = c.newWriter(ctx, key); !connect.IsRetriable(w.err) {
			c.writers.Put(key, w, size)
		}
	}
	if w.err != nil {
		return nil, w.err
	}
	b, err := w.encode(w.schema.AppendPrefix(c.scratch[:0]), v)
	if err != nil {
		return nil, err
	}
	if cap(b) <= maxScratch {
		c.scratch = b
	}
	return bytes.Clone(b), nil
}

func (c *converter) newWriter(ctx context.Context, key writerKey) (_ *writer, size int) {
	f := c.format
	if key.keepNulls {
		f = nullKeeping(f)
	}
	definition, err := f.Define(key.schema)
	if err != nil {
		return &writer{target: target{err: err}}, 0
	}
	w := &writer{target: c.subjects.find(ctx, key.topic, definition)}
	if w.err == nil {
		if w.encode, err = f.encoder(key.schema, definition.Name, w.schema); err != nil {
			w.err = fmt.Errorf("schema id %d: %w", w.schema.ID(), err)
		}
	}
	return w, len(definition.Text)
}

func (c *converter) Decode(ctx context.Context, _ string, b []byte) (connect.Data, error) {
	if b == nil {
		return connect.Data{}, nil
	}
	return c.decode(c.subjects.registry.Open(ctx, "", b))
}

// DecodeRecord is Decode for a whole record, whose headers can hold the schema id.
func (c *converter) DecodeRecord(ctx context.Context, r *kgo.Record) (connect.Data, error) {
	switch {
	case c.subjects.part == connect.PartKey && r.Key != nil:
		return c.decode(c.subjects.registry.OpenKey(ctx, r))
	case c.subjects.part == connect.PartValue && r.Value != nil:
		return c.decode(c.subjects.registry.OpenValue(ctx, r))
	}
	return connect.Data{}, nil
}

func (c *converter) decode(s *serde.Schema, payload []byte, err error) (connect.Data, error) {
	if err != nil {
		return connect.Data{}, classify(err)
	}
	if err := checkType(s, c.format.schemaType()); err != nil {
		return connect.Data{}, err
	}
	d, err := c.format.decode(s, payload)
	if err != nil {
		return d, fmt.Errorf("schema id %d: %w", s.ID(), err)
	}
	return d, nil
}
