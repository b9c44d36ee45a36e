package task

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/converters"
	"github.com/moldau/moldau/internal/connect/plugins"
	"github.com/moldau/moldau/serde"
)

// A pipeline holds a task's converters and transforms. Its callers guard against panics.
type pipeline struct {
	a                  *attempt
	key, value, header converter
	steps              []step
	closers            []io.Closer
}

type converter struct {
	connect.Converter
	stage
}

type step struct {
	stage
	transform connect.Transform
	predicate connect.Predicate // or nil
	negate    bool
}

// A stage is where a record can fail.
type stage struct {
	name  string // Kafka's, for the header of a dead letter
	class string
	what  string // for people
}

// A recordError is the failure of one record.
type recordError struct {
	stage
	err error
}

func (e *recordError) Error() string { return e.what + ": " + e.err.Error() }
func (e *recordError) Unwrap() error { return e.err }

func (s stage) fail(err error) *recordError {
	if err == nil {
		return nil
	}
	return &recordError{s, err}
}

// newPipeline returns a pipeline that must be closed, also after an error.
func newPipeline(a *attempt) (*pipeline, error) {
	p, c := &pipeline{a: a}, a.Connector
	var err error
	newConverter := func(i plugins.Instance, part connect.Part, name string) (made converter) {
		if err == nil {
			made.stage = stage{name, i.Plugin.Class, fmt.Sprintf("%s.converter %s", part, i.Plugin.Class)}
			made.Converter, err = i.Plugin.NewConverter(i.Config, part)
			p.own(made.Converter, err)
		}
		return made
	}
	p.key = newConverter(c.Key, connect.PartKey, "KEY_CONVERTER")
	p.value = newConverter(c.Value, connect.PartValue, "VALUE_CONVERTER")
	p.header = newConverter(c.Header, connect.PartHeader, "HEADER_CONVERTER")
	for _, s := range c.Steps {
		made := step{stage: stage{"TRANSFORMATION", s.Transform.Plugin.Class, fmt.Sprintf("transform %q", s.Alias)}, negate: s.Negate}
		if err == nil {
			made.transform, err = s.Transform.Plugin.NewTransform(s.Transform.Config)
			p.own(made.transform, err)
		}
		if err == nil && s.Predicate.Plugin != nil {
			made.predicate, err = s.Predicate.Plugin.NewPredicate(s.Predicate.Config)
			p.own(made.predicate, err)
		}
		p.steps = append(p.steps, made)
	}
	return p, err
}

func (p *pipeline) own(plugin any, err error) {
	if closer, ok := plugin.(io.Closer); ok && err == nil {
		p.closers = append(p.closers, closer)
	}
}

func (p *pipeline) close() {
	for _, closer := range p.closers {
		p.a.close("a converter or transform", closer)
	}
}

// outbound transforms and encodes a source's record into out. It leaves in as it is.
func (p *pipeline) outbound(in *connect.Record, scratch *connect.Record, out *kgo.Record) (keep bool, failed *recordError) {
	if cause, ok := in.Value.Value.(unconvertible); ok {
		return false, stage{name: "TASK_POLL", class: p.a.Connector.Plugin.Class, what: "reading it"}.fail(cause)
	}
	*scratch = *in
	if keep, failed = p.transform(scratch); !keep || failed != nil {
		return false, failed
	}
	return true, p.encode(scratch, out)
}

// inbound decodes and transforms a record for a sink into out.
func (p *pipeline) inbound(in *kgo.Record, out *connect.Record) (keep bool, failed *recordError) {
	if failed = p.decode(in, out); failed != nil {
		return false, failed
	}
	return p.transform(out)
}

// again repeats try, which has failed, while its error is retriable, for errors.retry.timeout.
func (p *pipeline) again(failed *recordError, try func() (bool, *recordError)) (keep bool, _ *recordError) {
	timeout := p.a.Connector.Config.Millis("errors.retry.timeout")
	if timeout == 0 || !connect.IsRetriable(failed) {
		return false, failed
	}
	if timeout < 0 {
		timeout = 100 * 365 * 24 * time.Hour
	}
	patience, cancel := context.WithTimeout(p.a.ctx, timeout)
	defer cancel()
	err := p.a.retry(patience, "a record", func() error {
		if keep, failed = try(); failed != nil {
			return failed
		}
		return nil
	})
	if err != nil && failed != nil && !isPanic(err) {
		return false, failed
	}
	return keep, stage{what: "retrying"}.fail(err)
}

func (p *pipeline) transform(r *connect.Record) (keep bool, failed *recordError) {
	origin := r.Origin
	for i := range p.steps {
		s := &p.steps[i]
		if s.predicate != nil {
			selected, err := s.predicate.Test(p.a.ctx, r)
			if err != nil {
				return false, s.fail(fmt.Errorf("its predicate: %w", err))
			}
			if selected == s.negate {
				continue
			}
		}
		if keep, err := s.transform.Apply(p.a.ctx, r); !keep || err != nil {
			return false, s.fail(err)
		}
		r.Origin = origin
	}
	return true, nil
}

func (p *pipeline) encode(r *connect.Record, out *kgo.Record) *recordError {
	*out = kgo.Record{Topic: r.Topic, Partition: anyPartition, Timestamp: r.Timestamp}
	if r.Partition != nil {
		out.Partition = *r.Partition
	}
	var err error
	if out.Key, err = p.key.Encode(p.a.ctx, r.Topic, r.Key); err != nil {
		return p.key.fail(err)
	}
	if out.Value, err = p.value.Encode(p.a.ctx, r.Topic, r.Value); err != nil {
		return p.value.fail(err)
	}
	if len(r.Headers) > 0 {
		out.Headers = make([]kgo.RecordHeader, len(r.Headers))
	}
	for i, h := range r.Headers {
		out.Headers[i].Key = h.Key
		if out.Headers[i].Value, err = p.header.Encode(p.a.ctx, r.Topic, h.Value); err != nil {
			return p.header.fail(fmt.Errorf("header %q: %w", h.Key, err))
		}
	}
	return nil
}

func (p *pipeline) decode(r *kgo.Record, out *connect.Record) (failed *recordError) {
	*out = connect.Record{Topic: r.Topic, Partition: &r.Partition, Origin: originOf(r)}
	if r.Timestamp.UnixMilli() >= 0 {
		out.Timestamp = r.Timestamp
	}
	if out.Key, failed = p.key.decode(p.a.ctx, r, r.Key); failed != nil {
		return failed
	}
	if out.Value, failed = p.value.decode(p.a.ctx, r, r.Value); failed != nil {
		return failed
	}
	if len(r.Headers) > 0 {
		out.Headers = make([]connect.Header, len(r.Headers))
	}
	for i, h := range r.Headers {
		out.Headers[i].Key = h.Key
		if out.Headers[i].Value, failed = p.header.decode(p.a.ctx, r, h.Value); failed != nil {
			return p.header.fail(fmt.Errorf("header %q: %w", h.Key, failed.err))
		}
	}
	return nil
}

// A recordDecoder is a converter of keys or values that also needs the record's headers.
type recordDecoder interface {
	DecodeRecord(ctx context.Context, r *kgo.Record) (connect.Data, error)
}

// decode decodes b, which is the converter's part of r.
func (c *converter) decode(ctx context.Context, r *kgo.Record, b []byte) (d connect.Data, _ *recordError) {
	var err error
	whole, usesRegistry := c.Converter.(recordDecoder)
	if usesRegistry {
		d, err = whole.DecodeRecord(ctx, r)
	} else {
		d, err = c.Decode(ctx, r.Topic, b)
	}
	if err == nil {
		return d, nil
	}
	if !connect.IsRetriable(err) && (!usesRegistry || errors.Is(err, serde.ErrNoSchema)) {
		err = fmt.Errorf("%w; the bytes look like %s", err, converters.Describe(b))
	}
	return d, c.fail(err)
}

func originOf(r *kgo.Record) connect.Origin {
	return connect.Origin{TopicPartition: connect.TopicPartition{Topic: r.Topic, Partition: r.Partition}, Offset: r.Offset}
}
