package tagged

import (
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Field is the number of a tag whose value is a T. Encoding a T must not be able to fail.
type Field[T any] uint32

// Set puts a value into tags.
func (f Field[T]) Set(tags *kmsg.Tags, value T) {
	data, _ := json.Marshal(value) // see Field
	tags.Set(uint32(f), data)
}

// Get returns the value in tags, or nil if there is none.
func (f Field[T]) Get(tags *kmsg.Tags) (value *T, err error) {
	tags.Each(func(tag uint32, data []byte) {
		if tag == uint32(f) {
			value = new(T)
			err = json.Unmarshal(data, value)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("tagged field %d is not valid: %w", uint32(f), err)
	}
	return value, nil
}
