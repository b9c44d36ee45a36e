package values

import "github.com/moldau/moldau/connect"

// Defaults says which nulls stand for the default value of their schema.
type Defaults int

const (
	// DefaultsIfRequired replaces only a null that its schema does not allow, so no value changes.
	DefaultsIfRequired Defaults = iota
	// DefaultsAlways is replace.null.with.default=true, which is Kafka's default.
	DefaultsAlways
	// DefaultsNever is replace.null.with.default=false.
	DefaultsNever
)

// DefaultsSetting is the setting that [DefaultsOf] reads. Not being set is its third value.
var DefaultsSetting = connect.Setting{
	Name: "replace.null.with.default",
	Type: connect.SettingBoolean,
	Doc:  "Whether a null becomes its schema's default value, if there is one. If this is not set, only a null whose schema is not optional does.",
}

// DefaultsOf returns the value of [DefaultsSetting].
func DefaultsOf(cfg connect.Config) Defaults {
	switch {
	case cfg[DefaultsSetting.Name] == "":
		return DefaultsIfRequired
	case cfg.Bool(DefaultsSetting.Name):
		return DefaultsAlways
	}
	return DefaultsNever
}

// ForNull returns what stands for a null of s, which may be nil.
func (d Defaults) ForNull(s *connect.Schema) any {
	if s == nil || d == DefaultsNever || d == DefaultsIfRequired && s.Optional {
		return nil
	}
	return s.Default
}

// Field returns the value of the field at position i.
func (d Defaults) Field(s *connect.Struct, i int) any {
	if s.Values[i] == nil {
		return d.ForNull(s.Schema.Fields[i].Schema)
	}
	return s.Values[i]
}
