package contract

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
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

// A Batch is what a producer has sent for a partition, with what is needed to judge it.
type Batch struct {
	Records  []byte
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

// Validate is record.Validate for a topic with a contract. If the batch is valid but for that, the error is
// INVALID_RECORD with the records that break it, or one that producers retry if the registry has not said
// whether an id is registered. A batch with known ids is walked, and decompressed, once.
// A nil Checker is that of a broker without a registry.
func (c *Checker) Validate(w Waiter, b Batch) (record.Batch, *record.Error) {
	if c == nil {
		_, invalid := record.Validate(b.Records, b.Limits)
		message := fmt.Sprintf("topic %s has a schema contract, but this broker has no schema.registry.url; set that, or remove the contract", b.Topic)
		return nil, cmp.Or(invalid, &record.Error{Code: kerr.InvalidRecord, Message: message})
	}
	p := passes.Get().(*pass)
	defer p.free()
	p.begin(c, b)
	batch, invalid := p.inspection.Validate(b.Records, b.Limits)
	if err := cmp.Or(invalid, p.end()); err != nil {
		return nil, err
	}
	if err := c.conclude(w, p, batch); err != nil {
		return nil, err
	}
	return batch, nil
}

// conclude returns the verdict after a first pass. While ids are unknown, it asks and repeats the pass.
func (c *Checker) conclude(w Waiter, p *pass, batch record.Batch) *record.Error {
	for asked := false; ; asked = true {
		// One round of requests comes before a rejection, so that it names all bad records as a rule.
		if len(p.violations) > 0 && (asked || len(p.unknown) == 0) {
			return p.rejection()
		}
		if len(p.unknown) == 0 {
			return nil
		}
		if err := c.await(w.Context(), p.batch.Arrived.Add(waitMax), p.unknown); err != nil {
			if len(p.violations) > 0 {
				return p.rejection()
			}
			// Every client retries this code, and knows from it that nothing was written.
			return &record.Error{Code: kerr.NotEnoughReplicas, Message: err.Error()}
		}
		p.begin(c, p.batch)
		p.inspection.Walk(batch, p.batch.Limits)
		if err := p.end(); err != nil {
			return err
		}
	}
}

// A pass is one walk over the records of a batch, which never waits.
type pass struct {
	checker    *Checker
	batch      Batch
	inspection record.Inspection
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

var passes = sync.Pool{New: func() any { return new(pass) }}

func (p *pass) free() {
	*p = pass{}
	passes.Put(p)
}

func (p *pass) begin(c *Checker, b Batch) {
	*p = pass{checker: c, batch: b, started: time.Now()}
	p.inspection.Visitor = p
	p.inspection.Key = record.Exemption{All: b.Contract.Key == schema.Anything, UnlessHeader: schema.KeyHeader}
	p.inspection.Value = record.Exemption{All: b.Contract.Value == schema.Anything, UnlessHeader: schema.ValueHeader}
}

// end releases the memory of the walk, and returns why that has not judged every record, or nil.
func (p *pass) end() *record.Error {
	if p.memory == nil {
		return p.inspection.Err
	}
	p.memory.hold.Release()
	return cmp.Or(p.memory.refusal(), p.inspection.Err)
}

// Visit implements record.Visitor.
func (p *pass) Visit(r *record.Record) {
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
	case a.reason != "":
		return a.reason
	case demand == schema.RegisteredID:
		p.exempt(of, tagged[:len(tagged)-len(payload)])
		return ""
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

// exempt lets later keys or values pass unseen if they start with a tag that has passed.
func (p *pass) exempt(of part, tag []byte) {
	e := &p.inspection.Value
	if of == keyPart {
		e = &p.inspection.Key
	}
	if len(tag) == record.PrefixBytes { // a GUID is longer
		e.HasPrefix = true
		e.Prefix = [record.PrefixBytes]byte(tag)
	}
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
