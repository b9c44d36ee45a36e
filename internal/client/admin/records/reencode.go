package records

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// EncodeLike is Encoder.Encode with the schema, and the Protobuf message, of the same part of another
// record. The result names its schema as the original does: by id or GUID, or not at all if a header does.
func (d *Decoder) EncodeLike(ctx context.Context, original, r *kgo.Record, p Part) error {
	tag, ok := p.Tag(original)
	if !ok {
		return fmt.Errorf("the %s of the original has no schema", p)
	}
	s, payload, err := d.open(ctx, original, p, tag)
	if err != nil || *p.Of(r) == nil {
		return err
	}
	encoder := Encoder{Schema: s}
	if s.Protobuf() != nil {
		message, _, err := s.CutMessageIndexes(payload)
		if err != nil {
			return fmt.Errorf("the %s of the original does not fit %s: %w", p, tag, err)
		}
		encoder.Message = string(message.FullName())
	}
	if err := encoder.Encode(ctx, r, p); err != nil {
		return err
	}
	encoded := (*p.Of(r))[len(s.AppendPrefix(nil)):]
	stored := *p.Of(original)
	if len(payload) > len(stored) { // the header has the message indexes too
		return fmt.Errorf("a header names the Protobuf message of the %s; remove that header, and name a schema", p)
	}
	*p.Of(r) = slices.Concat(stored[:len(stored)-len(payload)], encoded)
	return nil
}
