package rest

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/registry/state"
	"github.com/moldau/moldau/internal/schema"
)

// scope returns the subject or the context whose config or mode the path names. An alias has its own.
func (r *request) scope(need right) (string, error) {
	scope := r.qualify(r.params["subject"])
	return scope, r.allow(need, scope)
}

func (r *request) getConfig() (any, error) {
	scope, err := r.scope(toSee)
	if err != nil {
		return nil, err
	}
	return r.state.Config(scope, r.flag("defaultToGlobal"))
}

// setConfig translates between "compatibility", which PUT has in both directions, and
// "compatibilityLevel", which all else has. It accepts either, so that the result of a GET can be PUT.
func (r *request) setConfig() (any, error) {
	var changes map[string]json.RawMessage
	scope, err := r.scope(toConfigure)
	if err == nil {
		err = r.decode(&changes)
	}
	if err != nil {
		return nil, err
	}
	if level, ok := changes["compatibility"]; ok {
		changes["compatibilityLevel"] = level
		delete(changes, "compatibility")
	}
	var result struct {
		Compatibility string `json:"compatibility,omitempty"`
		state.Config
	}
	config, records, err := r.state.SetConfig(scope, changes)
	if err == nil {
		err = r.allowAlias(scope, config.Alias)
	}
	if err != nil {
		return nil, err
	}
	r.records, result.Config = records, config
	result.Compatibility, result.Level = result.Level, ""
	return result, nil
}

// allowAlias returns an error if the caller gives a scope an alias for a subject that they may not see.
// Brokers and converters follow an alias with their own rights.
func (r *request) allowAlias(scope, alias string) error {
	context, _ := schema.SplitSubject(scope)
	target := schema.Qualify(context, alias)
	if alias == "" || target == r.state.Resolve(scope) {
		return nil
	}
	return r.allowSeeing(target)
}

func (r *request) deleteConfig() (result any, err error) {
	scope, err := r.scope(toConfigure)
	if err == nil {
		result, r.records, err = r.state.DeleteConfig(scope)
	}
	return result, err
}

type modeDocument struct {
	Mode state.Mode `json:"mode,omitempty"`
}

func (r *request) getMode() (any, error) {
	var d modeDocument
	scope, err := r.scope(toSee)
	if err == nil {
		d.Mode, err = r.state.Mode(scope, r.flag("defaultToGlobal"))
	}
	return d, err
}

func (r *request) setMode() (any, error) {
	var d modeDocument
	scope, err := r.scope(toConfigure)
	if err == nil {
		err = r.decode(&d)
	}
	if d.Mode = state.Mode(strings.ToUpper(string(d.Mode))); err == nil && d.Mode == state.Import {
		err = r.allowAdministrator("import schemas")
	}
	if err == nil {
		r.records, err = r.state.SetMode(scope, d.Mode, r.flag("force"))
	}
	return d, err
}

func (r *request) deleteMode() (any, error) {
	var d modeDocument
	scope, err := r.scope(toConfigure)
	if err == nil {
		d.Mode, r.records, err = r.state.DeleteMode(scope, r.flag("recursive"))
	}
	return d, err
}

// listSettings is not in Confluent's API, which cannot list the scopes that have settings and no versions.
// Partial tells a caller that this list, and that of the schemas, lack what they may not see.
func (r *request) listSettings() (any, error) {
	var d struct {
		state.Settings
		Partial bool `json:"partial"`
	}
	d.Settings = r.state.Settings()
	all := r.state.WithPrefix(state.AnyContext)
	visible, err := r.visible(all)
	if err != nil {
		return nil, err
	}
	d.Partial = len(visible) < len(all)
	for _, scope := range slices.AppendSeq(slices.Collect(maps.Keys(d.Configs)), maps.Keys(d.Modes)) {
		if r.allowSeeing(scope) != nil {
			d.Partial = true
			delete(d.Configs, scope)
			delete(d.Modes, scope)
		}
	}
	return d, nil
}

func (r *request) listContexts() (any, error) {
	return page(r, slices.DeleteFunc(r.state.Contexts(), func(name string) bool {
		return !strings.HasPrefix(name, r.query.Get("contextPrefix"))
	}))
}

func (r *request) deleteContext() (result any, err error) {
	context, _ := schema.SplitSubject(":" + contextName(r.params["context"]))
	if err = r.allowAdministrator("delete a context"); err == nil {
		r.records, err = r.state.DeleteContext(context)
	}
	return response{status: http.StatusNoContent}, err
}
