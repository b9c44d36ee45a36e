package transforms

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

func replaceFieldPlugins() []connect.Plugin {
	return keyAndValue("ReplaceField", "Removes or renames fields of the SIDE.", connect.Settings{
		{Name: "exclude", Type: connect.SettingList, Doc: "The fields to remove. It takes precedence over include."},
		{Name: "include", Type: connect.SettingList, Doc: "The fields to keep. If it is empty, all are kept."},
		{Name: "blacklist", Type: connect.SettingList, Doc: "The former name of exclude."},
		{Name: "whitelist", Type: connect.SettingList, Doc: "The former name of include."},
		{Name: "renames", Type: connect.SettingList, Doc: "Pairs of an old and a new name, such as ts:time,uid:user_id."},
		values.DefaultsSetting,
	}, newReplaceField)
}

// A selection chooses and renames fields.
type selection struct {
	exclude, include []string
	renames          map[string]string
}

func newReplaceField(cfg connect.Config) (edit, error) {
	list := func(name, former string) []string {
		if cfg[name] == "" {
			return cfg.List(former)
		}
		return cfg.List(name)
	}
	s := selection{exclude: list("exclude", "blacklist"), include: list("include", "whitelist"), renames: map[string]string{}}
	for _, pair := range cfg.List("renames") {
		from, to, _ := strings.Cut(pair, ":")
		if to == "" || strings.Contains(to, ":") {
			return nil, settingError("renames", "%q is not a pair of the form old:new", pair)
		}
		s.renames[from] = to
	}
	plans, defaults := projections(s.plan), values.DefaultsOf(cfg)
	return func(_ *connect.Record, d connect.Data) (connect.Data, error) {
		switch {
		case d.Value == nil:
			return d, nil
		case d.Schema != nil:
			return project(d.Value, plans, defaults)
		}
		return s.ofMap(d.Value)
	}, nil
}

func (s selection) keeps(name string) bool {
	return !slices.Contains(s.exclude, name) && (len(s.include) == 0 || slices.Contains(s.include, name))
}

func (s selection) plan(from *connect.Schema) (*projection, error) {
	p := &projection{schema: metadataOf(from, connect.TypeStruct)}
	for i, f := range from.Fields {
		if s.keeps(f.Name) {
			p.add(cmp.Or(s.renames[f.Name], f.Name), f.Schema, source{index: i})
		}
	}
	return p, nil
}

// ofMap applies the selection to a value without a schema.
func (s selection) ofMap(value any) (connect.Data, error) {
	m, err := asMap(value)
	if err != nil {
		return connect.Data{}, err
	}
	result := make(map[string]any, len(m))
	for name, v := range m {
		if !s.keeps(name) {
			continue
		}
		name = cmp.Or(s.renames[name], name)
		if _, taken := result[name]; taken {
			return connect.Data{}, values.InField(name, errDuplicateField)
		}
		result[name] = v
	}
	return connect.Data{Value: result}, nil
}

func setSchemaMetadataPlugins() []connect.Plugin {
	return keyAndValue("SetSchemaMetadata", "Sets the name or the version of the SIDE's schema, which must be that of a struct.", connect.Settings{
		{Name: "schema.name", Doc: "The schema's new name."},
		{Name: "schema.version", Type: connect.SettingInt, Doc: "The schema's new version."},
		values.DefaultsSetting,
	}, newSetSchemaMetadata)
}

func newSetSchemaMetadata(cfg connect.Config) (edit, error) {
	if cfg["schema.name"] == "" && cfg["schema.version"] == "" {
		return nil, settingError("schema.name", "set it, or schema.version, or both")
	}
	defaults := values.DefaultsOf(cfg)
	plans := projections(func(from *connect.Schema) (*projection, error) {
		p := &projection{schema: metadataOf(from, connect.TypeStruct)}
		p.schema.Optional, p.schema.Name = from.Optional, cmp.Or(cfg["schema.name"], from.Name)
		if cfg["schema.version"] != "" {
			p.schema.Version = cfg.Int("schema.version")
		}
		for i, f := range from.Fields {
			p.add(f.Name, f.Schema, source{index: i})
		}
		return p, p.keepDefault(from, defaults)
	})
	return func(_ *connect.Record, d connect.Data) (connect.Data, error) {
		switch {
		case d.Schema != nil:
			return projectOrNull(d, plans, defaults)
		case d.Value != nil:
			return d, errors.New("the transform needs a schema, but the record has none")
		}
		return d, nil
	}, nil
}
