package connectkinds

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/manifest"
	"github.com/moldau/moldau/internal/connect/plugins"
	"github.com/moldau/moldau/internal/connect/rest"
)

// An edit is what a file asks of one connector.
type edit struct {
	worker  *worker
	id      string // in its section
	where   manifest.Position
	written map[string]string // the config with its variables
	state   string
	old     *stored // nil if it does not exist

	// These are set by compare.
	problem    error             // the file's fault
	config     map[string]string // to be sent
	unresolved bool              // config cannot be sent
	different  []string          // the settings that are known to differ
	uncompared []string          // the secrets that the worker would not compare
}

// compare resolves the config, and finds the settings that differ.
func (e *edit) compare(ctx context.Context) error {
	if err := e.worker.learnPasswords(ctx, e.written[classSetting]); err != nil {
		return err
	}
	if e.problem = e.resolve(); e.problem != nil {
		return nil
	}
	secrets := make(map[string]string)
	for _, f := range apply.DiffFields(e.oldConfig(), e.config) {
		if f.From != nil && f.To != nil && couldMask(*f.From, *f.To) {
			secrets[f.Name] = *f.To
		} else {
			e.different = append(e.different, f.Name)
		}
	}
	if len(secrets) == 0 {
		return nil
	}
	return e.compareSecrets(ctx, secrets)
}

func (e *edit) oldConfig() map[string]string {
	if e.old == nil {
		return nil
	}
	return e.old.config
}

// resolve gives a secret that is kept the stored value. A worker takes its own mask for that.
func (e *edit) resolve() error {
	e.config = make(map[string]string)
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(e.written)) {
		written := e.written[name]
		old, set := e.oldConfig()[name]
		if c := e.worker.cluster; c.KeepSecrets && ownVariable.MatchString(written) {
			if set && couldBeShownAs(written, old) {
				e.config[name] = old
				continue
			}
			if c.Preview {
				e.config[name] = written
				e.unresolved = true
				continue
			}
		}
		var err error
		if e.config[name], err = resolve(e.worker.cluster.Secrets, written); err != nil {
			errs = append(errs, e.where.Of("config", name).Errorf("%s: %w", name, err))
		}
	}
	return errors.Join(errs...)
}

func (e *edit) compareSecrets(ctx context.Context, secrets map[string]string) error {
	if e.old.compares {
		var compared rest.Comparison
		err := e.worker.cluster.Connect(ctx, http.MethodPost, e.configPath()+"/compare", secrets, &compared)
		if !apply.HasStatus(err, http.StatusForbidden) {
			e.different = append(e.different, compared.Different...)
			return err
		}
	}
	e.uncompared = slices.Sorted(maps.Keys(secrets))
	return nil
}

func (e *edit) configPath() string { return connectorPath(e.config[nameSetting]) + "/config" }

// fields shows what the file has, and never what a variable stands for.
func (e *edit) fields(names []string) (fields []apply.Field) {
	for _, name := range slices.Sorted(slices.Values(names)) {
		f := apply.Field{Name: name}
		if _, set := e.oldConfig()[name]; set {
			f.From = e.show(e.old.config, name)
			if mayHaveBeenSecret(e.old.config[name], e.written[name]) {
				f.From = new(apply.Hidden)
			}
		}
		if _, set := e.written[name]; set {
			f.To = e.show(e.written, name)
		}
		if name != nameSetting {
			fields = append(fields, f)
		}
	}
	return fields
}

func (e *edit) show(config map[string]string, name string) *string {
	return new(strings.Join(plugins.AroundMasks(e.worker.mask(config, name)), apply.Hidden))
}

// creation returns the change for a connector that does not exist.
func (e *edit) creation() apply.Change {
	change := apply.Change{Name: e.id, Action: apply.Create, Where: e.where, Fields: e.fields(e.different)}
	if e.state != running {
		change.Fields = append(change.Fields, apply.Field{Name: "state", To: &e.state})
	}
	return change
}

// planUpdate adds the step for a connector that exists, if it needs one.
func (e *edit) planUpdate(p *apply.Planner, stage apply.Stage) {
	change := apply.Change{Name: e.id, Action: apply.Update, Where: e.where, Fields: e.fields(e.different)}
	if e.state != e.old.state {
		if e.old.stopReason != "" {
			p.Refuse(e.where.Of("state").Errorf("a worker has stopped connector %s (%s); resume it with moldau connect resume once that is safe, or write state: stopped",
				e.config[nameSetting], e.old.stopReason))
		}
		change.Fields = append(change.Fields, apply.Field{Name: "state", From: &e.old.state, To: &e.state})
	}
	if len(change.Fields) == 0 {
		change.Action = apply.Rewrite
		change.Fields = e.fields(e.uncompared)
		change.Warning = "the worker did not compare the secrets; that needs the right to change connectors, and a release after 0.2.0"
	}
	if len(change.Fields) == 0 {
		return
	}
	step := apply.Step{Stage: stage, Changes: []apply.Change{change}, Do: e.update}
	if len(e.different) > 0 {
		step.Check = e.check(&step.Changes[0])
	}
	p.Add(step)
}

// check returns a function that validates the config, and gives change the worker's warnings.
func (e *edit) check(change *apply.Change) func(context.Context) error {
	if e.unresolved {
		change.Warning = apply.NotValidated
		return nil
	}
	return func(ctx context.Context) error {
		warnings, err := e.worker.validate(ctx, e.where.Of("config"), e.config)
		if exposed := e.exposed(); len(exposed) > 0 {
			warnings = append(warnings, "the worker and an export will show the values of "+strings.Join(exposed, ", ")+"; for a secret there, use a provider of the worker")
		}
		change.Warning = cmp.Or(e.worker.cluster.Secrets.Redact(strings.Join(warnings, "; ")), change.Warning)
		return err
	}
}

// exposed returns the changed settings in which a variable stands for something that is not recognized as a secret.
func (e *edit) exposed() []string {
	return slices.DeleteFunc(slices.Clone(e.different), func(name string) bool {
		masked := e.worker.mask(e.config, name)
		return !ownVariable.MatchString(e.written[name]) || e.worker.cluster.Secrets.Redact(masked) == masked
	})
}

// update lets neither config run in a state that was meant for the other.
func (e *edit) update(ctx context.Context) error {
	name := e.config[nameSetting]
	if e.state != e.old.state && e.state != running {
		if err := e.worker.setState(ctx, name, e.state); err != nil {
			return err
		}
	}
	if len(e.different)+len(e.uncompared) > 0 {
		if err := e.worker.cluster.Connect(ctx, http.MethodPut, e.configPath(), e.config, nil); err != nil {
			return err
		}
	}
	if e.state != e.old.state && e.state == running {
		return e.worker.setState(ctx, name, running)
	}
	return nil
}

// exportedState leaves out the default.
func (s *stored) exportedState() string {
	if s.state == running {
		return ""
	}
	return s.state
}
