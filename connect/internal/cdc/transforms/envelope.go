package transforms

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

// envelopeOf returns the change event that is a record's value, or nil.
func envelopeOf(r *connect.Record) *connect.Struct {
	if s, ok := r.Value.Value.(*connect.Struct); ok && strings.HasSuffix(s.Schema.Name, ".Envelope") {
		return s
	}
	return nil
}

// fieldOf returns a field of a row, with its schema.
func fieldOf(row *connect.Struct, name, setting string) (connect.Data, error) {
	i := row.Schema.FieldIndex(name)
	if i < 0 {
		return connect.Data{}, fmt.Errorf("the event has no field %q; correct %s", name, setting)
	}
	return connect.Data{Schema: row.Schema.Fields[i].Schema, Value: values.DefaultsIfRequired.Field(row, i)}, nil
}

func optional(s *connect.Schema) *connect.Schema {
	copied := *s
	copied.Optional = true
	return &copied
}

func addHeaders(r *connect.Record, headers ...connect.Header) {
	r.Headers = append(slices.Clip(r.Headers), headers...)
}

// refuse returns an error for each of Debezium's settings that is set. Each name has its advice.
func refuse(cfg connect.Config, advice map[string]string) (err error) {
	for name, instead := range advice {
		if cfg[name] != "" {
			err = errors.Join(err, &connect.SettingError{Name: name, Err: errors.New("this setting of Debezium is not supported; " + instead)})
		}
	}
	return err
}
