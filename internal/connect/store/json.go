package store

import (
	"bytes"
	"encoding/json"
	"fmt"
)

// encode returns the JSON of v, which cannot fail for the types of this package's records. Like
// Kafka's converter it does not escape HTML, so that both write the same keys.
func encode(v any) []byte {
	b, err := marshal(v)
	if err != nil {
		panic(err)
	}
	return b
}

func marshal(v any) ([]byte, error) {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(v)
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), err
}

// ParseFlat parses a source partition or offset: null, or an object of strings, booleans, numbers
// and nulls. Whole numbers become int64.
func ParseFlat(text []byte) (flat map[string]any, err error) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&flat); err != nil {
		return nil, fmt.Errorf("it is not a JSON object: %w", err)
	}
	for name, value := range flat {
		if n, ok := value.(json.Number); ok {
			if flat[name], err = n.Int64(); err != nil {
				if flat[name], err = n.Float64(); err != nil {
					return nil, fmt.Errorf("field %q: %w", name, err)
				}
			}
		}
	}
	return flat, checkFlat(flat)
}

func checkFlat(flat map[string]any) error {
	for name, value := range flat {
		switch value.(type) {
		case nil, string, bool, int, int8, int16, int32, int64, uint8, uint16, uint32, float32, float64:
		default:
			return fmt.Errorf("field %q is not a string, a boolean or a number that fits an int64 or a float64, but a %T", name, value)
		}
	}
	return nil
}
