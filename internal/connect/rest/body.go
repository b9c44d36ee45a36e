package rest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"mime"
	"net/http"
	"slices"
	"unicode/utf8"
)

// JSONBody is a request's body. huma does not parse it, because Kafka accepts more than a schema
// says, such as numbers for strings, and responds 400 where huma responds 422. The type is exported
// only because huma ignores embedded types that are not.
type JSONBody struct {
	ContentType string `header:"Content-Type"`
	RawBody     []byte `contentType:"application/json"`
}

func (b *JSONBody) decode(into any) error {
	if media, _, _ := mime.ParseMediaType(b.ContentType); b.ContentType != "" && media != "application/json" {
		return failure(http.StatusUnsupportedMediaType, "the body must be JSON; send the header Content-Type: application/json")
	}
	if err := Unmarshal(b.RawBody, into); err != nil {
		return failure(http.StatusBadRequest, "cannot parse the request body: %v", err)
	}
	return nil
}

// Unmarshal parses JSON, which may start with a byte order mark. Its error gives the line.
func Unmarshal(text []byte, into any) error {
	text = bytes.TrimPrefix(text, []byte("\xef\xbb\xbf"))
	if !utf8.Valid(text) {
		return errors.New("it is not UTF-8")
	}
	err := json.Unmarshal(text, into)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return fmt.Errorf("line %d: %w", 1+bytes.Count(text[:syntax.Offset], []byte("\n")), err)
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Field != "" {
		return fmt.Errorf("%q cannot be a JSON %s", wrong.Field, wrong.Value)
	} else if ok {
		return fmt.Errorf("it is a JSON %s, not an object", wrong.Value)
	}
	return err
}

// Config is a config as users write it: numbers and booleans count as their text. Null is nil.
type Config map[string]*string

// UnmarshalJSON implements json.Unmarshaler.
func (c *Config) UnmarshalJSON(text []byte) error {
	var entries map[string]json.RawMessage
	if err := json.Unmarshal(text, &entries); err != nil {
		return err
	}
	*c = Config{}
	for name, raw := range entries {
		var value *string
		switch raw[0] {
		case '{', '[':
			return fmt.Errorf("%q must be a string; write a list as one string with commas", name)
		case '"', 'n':
			if err := json.Unmarshal(raw, &value); err != nil {
				return err
			}
		default:
			value = new(string(raw))
		}
		(*c)[name] = value
	}
	return nil
}

// Values returns the entries that are not null.
func (c Config) Values() map[string]string {
	values := map[string]string{}
	for name, value := range c {
		if value != nil {
			values[name] = *value
		}
	}
	return values
}

// CreateRequest is the body of POST /connectors.
type CreateRequest struct {
	Name         string `json:"name"`
	Config       Config `json:"config"`
	InitialState string `json:"initial_state,omitempty"`
}

// UnmarshalJSON rejects other fields, which are misspelled or belong in the config. It ignores those
// that only a ConnectorInfo has, so that a response can be sent back.
func (r *CreateRequest) UnmarshalJSON(text []byte) error {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(text, &fields); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if !slices.Contains([]string{"name", "config", "initial_state", "tasks", "type", "warnings"}, name) {
			return UnknownFieldError(name)
		}
	}
	type withoutMethods CreateRequest
	return json.Unmarshal(text, (*withoutMethods)(r))
}

// UnknownFieldError returns the error for a field that a CreateRequest does not have.
func UnknownFieldError(name string) error {
	return fmt.Errorf(`%q is not one of the fields "name", "config" and "initial_state"; settings go inside "config"`, name)
}
