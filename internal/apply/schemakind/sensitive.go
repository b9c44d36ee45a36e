package schemakind

import (
	"maps"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/registry/state"
)

// mapSensitive returns a copy of m in which change has replaced the properties that m calls sensitive.
func mapSensitive(m *state.Metadata, change func(name, value string) string) *state.Metadata {
	if m == nil {
		return nil
	}
	changed := *m
	changed.Properties = maps.Clone(m.Properties)
	for _, name := range m.Sensitive {
		if value := m.Properties[name]; value != "" {
			changed.Properties[name] = change(name, value)
		}
	}
	return &changed
}

// withReferences returns m for an export. place tells it from the other metadata of a subject.
func withReferences(m *state.Metadata, subject, place string) *state.Metadata {
	return mapSensitive(m, func(name, _ string) string { return apply.SecretReference("schema", subject, place+"."+name) })
}

// resolve ignores Cluster.KeepSecrets, because the properties are part of what identifies a version.
func resolve(secrets *apply.Secrets, all ...**state.Metadata) (err error) {
	for _, m := range all {
		*m = mapSensitive(*m, func(_, value string) string {
			if err == nil {
				value, err = secrets.Resolve(value)
			}
			return value
		})
	}
	return err
}
