package schemakind

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/registry/state"
	"github.com/moldau/moldau/internal/schema"
)

func isReadOnly(m state.Mode) bool { return m == state.ReadOnly || m == state.ReadOnlyOverride }

// mode returns the one that is in effect.
func (r *registry) mode(scope string) state.Mode {
	mode, _ := r.copy.Mode(scope, true) // every scope inherits one
	return mode
}

// unlock sets a mode that lets the other phases change a scope. Pruning lifts no such guard.
func (p *planner) unlock(e *edit) error {
	if e.pruned && len(p.live(e.scope)) > 0 || isReadOnly(e.mode) || !isReadOnly(p.mode(e.scope)) {
		return nil
	}
	return p.setMode(e, e.mode)
}

// endImport lets a subject take versions without ids again, also after a run that was cut short.
func (p *planner) endImport(e *edit) error {
	if _, own := p.copy.Own(e.scope); !own.Imports() {
		return nil
	}
	if !isReadOnly(e.mode) {
		return p.setMode(e, e.mode)
	}
	if e.next < len(e.Versions) {
		return p.setMode(e, state.ReadWrite)
	}
	return nil
}

func (p *planner) setMode(e *edit, mode state.Mode) error {
	_, own := p.copy.Own(e.scope)
	if own == mode || p.foreign && isRoot(e.scope) && mode == "" && own == state.ReadWrite {
		return nil
	}
	if err := p.requestMode(e.scope, mode); err != nil {
		return err
	}
	if mode == e.shown {
		p.extendStep()
		return nil
	}
	field := apply.Field{Name: "mode", From: shownMode(e.shown), To: shownMode(mode)}
	e.shown = mode
	p.step(apply.Change{Name: e.Name, Action: apply.Update, Where: e.Position, Fields: []apply.Field{field}})
	return nil
}

// isRoot reports whether a registry shows a level and a mode for a scope even if it has none.
func isRoot(scope string) bool { return scope == "" || scope == state.GlobalScope }

func shownMode(mode state.Mode) *string {
	if mode == "" {
		return nil
	}
	return new(fileWord(string(mode)))
}

// requestMode forces the mode: otherwise IMPORT would erase the soft-deleted versions.
func (p *planner) requestMode(scope string, mode state.Mode) error {
	records, err := p.copy.SetMode(scope, mode, true)
	if err != nil {
		return err
	}
	if mode == "" {
		return p.record(records, request{method: http.MethodDelete, path: scopePath("/mode", scope)})
	}
	return p.record(records, request{method: http.MethodPut, path: scopePath("/mode", scope) + "?force=true", body: map[string]any{"mode": mode}})
}

// configure sets the config under which the new versions are checked. A new alias would redirect them, so it waits.
func (p *planner) configure(e *edit) error {
	if e.pruned {
		return nil
	}
	config := e.config
	if own, _ := p.copy.Own(e.scope); own.Alias == "" {
		config.Alias = ""
	}
	return p.setConfig(e, config)
}

// setAlias removes that of a pruned subject with versions, since their deletion would be redirected.
func (p *planner) setAlias(e *edit) error {
	if e.pruned && (len(p.live(e.scope)) == 0 || p.copy.Resolve(e.scope) == e.scope) {
		return nil
	}
	return p.setConfig(e, e.config)
}

func (p *planner) checkNotAlias(e *edit) error {
	if target := p.copy.Resolve(e.scope); target != e.scope {
		return fmt.Errorf("it is an alias of %s, so its own versions cannot change; remove the alias first", target)
	}
	return nil
}

func (p *planner) setConfig(e *edit, want state.Config) error {
	own, _ := p.copy.Own(e.scope)
	if p.foreign && want.Level == "" && p.mayBeInherited(e.scope, own) {
		own.Level = ""
	}
	want, _, err := state.NewCopy(state.Settings{}).SetConfig(e.scope, jsonFields(want)) // for the stored form
	if err != nil {
		return err
	}
	fields := apply.DiffFields(shownConfig(own), shownConfig(want))
	if len(fields) == 0 {
		return nil
	}
	if err := p.requestConfig(e.scope, own, want); err != nil {
		return err
	}
	from, to := shownConfig(withoutSecrets(own, e.Name)), shownConfig(withoutSecrets(want, e.Name))
	for _, f := range fields {
		if f.From != nil {
			*f.From = from[f.Name]
		}
		if f.To != nil {
			*f.To = to[f.Name]
		}
	}
	p.step(apply.Change{Name: e.Name, Action: apply.Update, Where: e.Position, Fields: fields})
	return nil
}

// mayBeInherited reports whether a foreign registry would show this level for a scope that has none.
func (r *registry) mayBeInherited(scope string, shown state.Config) bool {
	outer := state.Config{Level: "BACKWARD"}
	if state.IsSubject(scope) {
		outer, _ = r.copy.Config(schema.Qualify(contextOf(scope), ""), true) // every scope inherits one
	}
	return shown.Level == outer.Level && (isRoot(scope) || shown != state.Config{Level: shown.Level})
}

func (p *planner) requestConfig(scope string, own, want state.Config) error {
	path := scopePath("/config", scope)
	if want == (state.Config{}) {
		_, records, err := p.copy.DeleteConfig(scope)
		if err != nil {
			return err
		}
		return p.record(records, request{method: http.MethodDelete, path: path})
	}
	changes := jsonFields(want)
	for name := range jsonFields(own) {
		if changes[name] == nil {
			changes[name] = json.RawMessage("null")
		}
	}
	_, records, err := p.copy.SetConfig(scope, changes)
	if err != nil {
		return err
	}
	body := make(map[string]json.RawMessage)
	for name, value := range changes {
		body[strings.TrimSuffix(name, "Level")] = value // PUT calls it compatibility
	}
	return p.record(records, request{method: http.MethodPut, path: path, body: body})
}

func jsonFields(c state.Config) (fields map[string]json.RawMessage) {
	_ = convert(c, &fields) // a map takes every field
	return fields
}

func shownConfig(c state.Config) map[string]string {
	fields := make(map[string]string)
	if c.Level != "" {
		fields["compatibility"] = fileWord(c.Level)
		c.Level = ""
	}
	for name, value := range jsonFields(c) {
		fields["config."+name] = string(value)
	}
	return fields
}
