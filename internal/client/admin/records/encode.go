package records

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/serde"
)

// An Encoder turns JSON into a key or value with a schema id.
type Encoder struct {
	Schema *serde.Schema
	// Message names a Protobuf message; "" is the first of the file.
	Message string
}

// Encode replaces a part of r, which is JSON text, by its encoding. A null stays null. Text that does
// not fit as JSON is tried as a string, so that the key 7 or abc needs no quotes under a schema of strings.
func (e Encoder) Encode(ctx context.Context, r *kgo.Record, p Part) error {
	text := *p.Of(r)
	if text == nil {
		return nil
	}
	if !utf8.Valid(text) {
		return fmt.Errorf("the %s is not UTF-8 text, so it cannot be encoded with a schema; if it is encoded already, name no schema", p)
	}
	var memory reservation
	defer memory.release()
	metered := e.Schema.Within(memory.reserver(ctx, 0))
	var encoded []byte
	err := json.Unmarshal(text, new(json.RawMessage))
	if err != nil {
		err = fmt.Errorf("the %s is not JSON: %w", p, err)
	} else if encoded, err = metered.FromJSON(nil, text, e.Message); err != nil {
		err = fmt.Errorf("the %s does not fit schema id %d: %w", p, e.Schema.ID(), err)
	}
	if memory.refused != nil {
		return fmt.Errorf("the %s was not encoded: %w", p, memory.refused)
	}
	// What starts like an object, an array or a string was meant as one.
	if start := bytes.TrimSpace(text); err != nil && (len(start) == 0 || !bytes.ContainsAny(start[:1], `{["`)) {
		quoted, _ := json.Marshal(string(text))
		if asString, stringErr := metered.FromJSON(nil, quoted, e.Message); stringErr == nil {
			encoded, err = asString, nil
		}
	}
	if err == nil {
		*p.Of(r) = encoded
	}
	return err
}
