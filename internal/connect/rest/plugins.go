package rest

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/plugins"
	"github.com/moldau/moldau/internal/connect/worker"
)

func (a *api) pluginRoutes() {
	route(a, "GET", "/connector-plugins", 200, "List plugins", listPlugins)
	route(a, "GET", "/connector-plugins/{plugin}/config", 200, "List a plugin's settings", pluginSettings)
	route(a, "PUT", "/connector-plugins/{plugin}/config/validate", 200, "Validate a connector's config", validate)
}

type pluginsRequest struct {
	ConnectorsOnly string `query:"connectorsOnly" default:"true" doc:"With false, converters, transforms and predicates are listed too"`
}

func listPlugins(_ context.Context, w *worker.Worker, in *pluginsRequest) (*reply[[]PluginInfo], error) {
	var kinds []plugins.Kind
	if strings.EqualFold(in.ConnectorsOnly, "true") {
		kinds = []plugins.Kind{plugins.Source, plugins.Sink}
	}
	infos := []PluginInfo{}
	for _, p := range w.Catalog.All(kinds...) {
		infos = append(infos, PluginInfo{p.Class, string(plugins.KindOf(p)), p.Version})
		if plugins.KindOf(p) == plugins.Converter { // every converter can convert headers
			infos = append(infos, PluginInfo{p.Class, "header_converter", p.Version})
		}
	}
	return ok(infos, nil)
}

type namedPlugin struct {
	Plugin string `path:"plugin"`
}

func pluginSettings(_ context.Context, w *worker.Worker, in *namedPlugin) (*reply[[]SettingInfo], error) {
	p, err := w.Catalog.Find(in.Plugin)
	if err != nil {
		return nil, failure(http.StatusNotFound, "%v", err)
	}
	infos := []SettingInfo{}
	for _, s := range p.Settings {
		if !isFamily(s) {
			infos = append(infos, settingInfo(s))
		}
	}
	return ok(infos, nil)
}

// isFamily reports whether a setting stands for all with a prefix, which a form cannot show.
func isFamily(s connect.Setting) bool { return strings.HasSuffix(s.Name, "*") }

func settingInfo(s connect.Setting) SettingInfo {
	info := SettingInfo{
		Name: s.Name, Type: strings.ToUpper(string(cmp.Or(s.Type, connect.SettingString))), Required: s.Required, Importance: "MEDIUM",
		Documentation: s.Doc, OrderInGroup: -1, Width: "NONE", DisplayName: s.Name, Dependents: []string{},
	}
	if s.Required {
		info.Importance = "HIGH"
	}
	if s.Default != "" {
		info.DefaultValue = &s.Default
	}
	return info
}

type validateRequest struct {
	Plugin string `path:"plugin"`
	JSONBody
}

func validate(ctx context.Context, w *worker.Worker, in *validateRequest) (*reply[Validation], error) {
	var body Config
	if err := in.decode(&body); err != nil {
		return nil, err
	}
	p, err := w.Catalog.Find(in.Plugin, plugins.Source, plugins.Sink)
	if err != nil {
		return nil, failure(http.StatusBadRequest, "%v", err)
	}
	config := body.Values()
	if inBody, _ := w.Catalog.Find(config["connector.class"], plugins.Source, plugins.Sink); inBody != p {
		return nil, failure(http.StatusBadRequest, "connector.class is %q, but the request is for %s; make them agree", config["connector.class"], p.Class)
	}
	return ok(validationOf(w.Validate(ctx, w.Unmask(config)), config["connector.class"]), nil)
}

func validationOf(c *plugins.Connector, class string) Validation {
	v, given, problems := Validation{Name: class, Warnings: c.Warnings()}, c.Masked(), maps.Clone(c.Problems)
	add := func(name string, definition *SettingInfo, recommended []string) {
		value := SettingValue{Name: name, RecommendedValues: append([]string{}, recommended...), Errors: append([]string{}, problems[name]...), Visible: true}
		if text, set := given[name]; set {
			value.Value = &text
		} else if definition != nil {
			value.Value = definition.DefaultValue
		}
		delete(problems, name)
		v.Configs, v.ErrorCount = append(v.Configs, ValidatedSetting{definition, value}), v.ErrorCount+len(value.Errors)
	}
	sizes := map[string]int{}
	for _, d := range slices.DeleteFunc(slices.Clone(c.Definitions), func(d plugins.Definition) bool { return isFamily(d.Setting) }) {
		d.Name = c.ShownSetting(d.Name)
		if kind, alias, ok := strings.Cut(d.Group, ": "); ok {
			d.Group = kind + ": " + c.RedactName(alias)
		}
		if sizes[d.Group]++; sizes[d.Group] == 1 {
			v.Groups = append(v.Groups, d.Group)
		}
		info := settingInfo(d.Setting)
		info.Group, info.OrderInGroup = &d.Group, sizes[d.Group]
		add(d.Name, &info, d.OneOf)
	}
	for _, name := range slices.Sorted(maps.Keys(problems)) {
		add(name, nil, nil)
	}
	return v
}
