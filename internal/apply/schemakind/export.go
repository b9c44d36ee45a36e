package schemakind

import (
	"fmt"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/registry/state"
)

func (r *registry) Export(report *apply.Reporter) (all []Subject) {
	if r.foreign {
		report.Warnf("this registry cannot list aliases, or the settings of subjects that have no version; add any by hand")
	}
	for _, scope := range r.selected(report) {
		config, mode := r.copy.Own(scope)
		versions, _ := r.copy.Versions(scope, true) // it may have none
		if len(versions) == 0 && config == (state.Config{}) && mode == "" {
			continue
		}
		s := Subject{Name: nameOf(scope), Compatibility: fileWord(config.Level), Mode: fileWord(string(mode))}
		config.Level = ""
		s.Config = freeForm(withoutSecrets(config, s.Name))
		for _, v := range versions {
			s.Versions = append(s.Versions, exportedVersion(v))
		}
		all = append(all, s)
	}
	return all
}

func withoutSecrets(c state.Config, subject string) state.Config {
	c.DefaultMetadata = withReferences(c.DefaultMetadata, subject, "default")
	c.OverrideMetadata = withReferences(c.OverrideMetadata, subject, "override")
	return c
}

// exportedVersion keeps the text as it is, because its GUID depends on every byte.
func exportedVersion(v *state.Version) Version {
	out := Version{
		Number:  v.Number,
		ID:      &v.ID,
		Deleted: v.Deleted,
		Format:  fileWord(string(v.Format())),
		Schema:  v.Text,
	}
	if v.Metadata != nil {
		out.Metadata = new(freeForm(withReferences(v.Metadata, v.Subject, fmt.Sprint("v", v.Number))))
	}
	if v.RuleSet != nil {
		out.RuleSet = new(freeForm(v.RuleSet))
	}
	for _, r := range v.References {
		out.References = append(out.References, Reference(r))
	}
	return out
}
