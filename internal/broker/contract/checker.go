package contract

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/serde"
)

const (
	// waitMax is how long a request waits for the registry. It holds up its connection meanwhile.
	waitMax = 2 * time.Second
	// unknownMax bounds the ids that one pass over a batch asks the registry about.
	unknownMax = 16
	// violationsMax bounds the records that a rejection names.
	violationsMax = 1000
	// reasonBytesMax bounds a reason, which may quote the record.
	reasonBytesMax = 500
	// validationMax bounds the time for the payloads of one batch. A format bounds the work on each, but
	// allows even the shortest one much.
	validationMax = 10 * time.Second
)

// A Batch is one that has passed record.Validate, with what is needed to judge it.
type Batch struct {
	record.Batch
	Topic    string
	Contract schema.Contract
	Limits   *record.Limits
	// Arrived is when its request came, from which on the wait for the registry is counted.
	Arrived time.Time
	// MayDescribe reports whether the producer may describe a topic, and so read its schemas.
	MayDescribe func(topic string) bool
	// User is the producer, whose share of budget.Memory pays for large records.
	User string
}

// A Waiter is told that a check is about to wait, and returns a context that ends the wait.
type Waiter interface{ Context() context.Context }

// Check returns nil if the batch keeps its contract. The error is INVALID_RECORD with the records that
// do not, or one that producers retry if the registry has not said whether an id is registered.
// A nil Checker is that of a broker without a registry.
func (c *Checker) Check(w Waiter, b Batch) *record.Error {
	if c == nil {
		return &record.Error{Code: kerr.InvalidRecord, Message: fmt.Sprintf("topic %s has a schema contract, but this broker has no schema.registry.url; set that, or remove the contract", b.Topic)}
	}
	if c.knownToPass(&b, b.Contract.Key, keyPart, schema.KeyHeader) && c.knownToPass(&b, b.Contract.Value, valuePart, schema.ValueHeader) {
		return nil
	}
	for asked := false; ; asked = true {
		p := pass{checker: c, batch: &b, started: time.Now()}
		if err := p.run(); err != nil {
			return err
		}
		// One round of requests comes before a rejection, so that it names all bad records as a rule.
		if len(p.violations) > 0 && (asked || len(p.unknown) == 0) {
			return p.rejection()
		}
		if len(p.unknown) == 0 {
			return nil
		}
		if err := c.await(w.Context(), b.Arrived.Add(waitMax), p.unknown); err != nil {
			if len(p.violations) > 0 {
				return p.rejection()
			}
			// Every client retries this code, and knows from it that nothing was written.
			return &record.Error{Code: kerr.NotEnoughReplicas, Message: err.Error()}
		}
	}
}

// knownToPass is the short way for the usual batch, in which all keys or values have one known id.
func (c *Checker) knownToPass(b *Batch, demand schema.Demand, of part, header string) bool {
	if demand != schema.RegisteredID {
		return demand == schema.Anything
	}
	tag, _, ok := schema.CutTag(b.SharedPrefix(of == keyPart, header))
	if !ok {
		return false
	}
	a := c.known(question{b.Topic, of, tag, demand}, b.Arrived)
	return a != nil && a.reason == ""
}

// A pass is one walk over the records of a batch, which never waits.
type pass struct {
	checker    *Checker
	batch      *Batch
	started    time.Time
	key, value recent
	violations []record.RecordError
	unknown    []question
	memory     *passMemory // nil until a record is large
}

// recent is the last answer for a key or a value. The records of a batch mostly share one schema.
type recent struct {
	set    bool
	tag    schema.Tag
	answer *answer // nil if there is none yet
}

func (p *pass) run() *record.Error {
	err := record.Inspect(p.batch.Batch, p.batch.Limits, p.reserveRecord, p.check)
	if p.memory == nil {
		return err
	}
	p.memory.hold.Release()
	return cmp.Or(p.memory.refusal(), err)
}

func (p *pass) check(r *record.Record) {
	if demand := p.batch.Contract.Key; demand != schema.Anything && r.Key != nil {
		if reason := p.judge(&p.key, demand, keyPart, r.LastHeader(schema.KeyHeader), r.Key); reason != "" {
			p.violate(r, "key", reason)
			return
		}
	}
	if demand := p.batch.Contract.Value; demand != schema.Anything && r.Value != nil {
		if reason := p.judge(&p.value, demand, valuePart, r.LastHeader(schema.ValueHeader), r.Value); reason != "" {
			p.violate(r, "value", reason)
		}
	}
}

// judge returns why data breaks the contract, or "". A header takes precedence, as in deserializers.
func (p *pass) judge(last *recent, demand schema.Demand, of part, header, data []byte) string {
	tagged := data
	if header != nil {
		tagged = header
	}
	tag, payload, ok := schema.CutTag(tagged)
	if !ok {
		return "does not start with a schema id; write it with a schema registry serializer"
	}
	if !last.set || last.tag != tag {
		*last = recent{true, tag, p.lookup(question{p.batch.Topic, of, tag, demand})}
	}
	switch a := last.answer; {
	case a == nil:
		return ""
	case a.unparsed != nil:
		return a.reason + ": " + p.batch.explain(a, a.unparsed)
	case a.reason != "" || demand == schema.RegisteredID:
		return a.reason
	case time.Since(p.started) > validationMax:
		return "was not checked, because those before it took too long; send smaller batches, or simplify the schema"
	}
	if header != nil {
		if carriesData(last.answer.schema, payload) {
			return "has more than a schema id in its header"
		}
		payload = slices.Concat(payload, data)
	}
	if err := p.validate(last.answer.schema, payload); err != nil {
		return fmt.Sprintf("does not decode with %s: %s", tag, p.batch.explain(last.answer, err))
	}
	return ""
}

// carriesData reports whether what follows the id in a header is more than Protobuf's message indexes.
// Other deserializers would ignore it, and decode less than what was validated.
func carriesData(s *serde.Schema, rest []byte) bool {
	if s.Protobuf() != nil && len(rest) > 0 {
		_, rest, err := s.CutMessageIndexes(rest)
		return err != nil || len(rest) > 0
	}
	return len(rest) > 0
}

func (p *pass) lookup(q question) *answer {
	a := p.checker.known(q, p.batch.Arrived)
	if a == nil && len(p.unknown) < unknownMax && !slices.Contains(p.unknown, q) {
		p.unknown = append(p.unknown, q)
	}
	return a
}

func (p *pass) violate(r *record.Record, what, reason string) {
	if len(p.violations) < violationsMax {
		p.violations = append(p.violations, record.RecordError{Index: r.OffsetDelta, Message: fmt.Sprintf("the %s %.*s", what, reasonBytesMax, reason)})
	}
}

func (p *pass) rejection() *record.Error {
	first := p.violations[0]
	return &record.Error{Code: kerr.InvalidRecord, Message: fmt.Sprintf("record %d: %s", first.Index, first.Message), Records: p.violations}
}
