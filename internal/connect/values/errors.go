package values

import "fmt"

// maxPath bounds the length of the path in a message, whatever the depth of a value.
const maxPath = 200

// InField returns err with the name of the field that it is about, or nil if err is nil. Calls for
// nested fields give one dotted path.
func InField(name string, err error) error {
	if err == nil {
		return nil
	}
	if inner, ok := err.(*fieldError); ok {
		name, err = name+"."+inner.path, inner.err
	}
	if len(name) > maxPath {
		name = name[:maxPath] + "..."
	}
	return &fieldError{name, err}
}

type fieldError struct {
	path string
	err  error
}

func (e *fieldError) Error() string { return fmt.Sprintf("field %q: %v", e.path, e.err) }
func (e *fieldError) Unwrap() error { return e.err }
