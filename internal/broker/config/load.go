package config

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/base/settings"
)

// envPrefix begins the variables of the environment that are settings.
const envPrefix = "MOLDAU_"

// serviceVariable is what Kubernetes sets in every container for a Service whose name begins with moldau.
var serviceVariable = regexp.MustCompile(`^(.+_)?(SERVICE_HOST|SERVICE_PORT(_.+)?|PORT(_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)?)$`)

// ReadEnviron turns MOLDAU_LOG_DIRS=x into log.dirs=x. Names in reserved, given without
// the prefix, are for others and left alone.
func ReadEnviron(environ []string, reserved ...string) []settings.Entry {
	var entries []settings.Entry
	for _, e := range environ {
		variable, value, ok := strings.Cut(e, "=")
		name, ours := strings.CutPrefix(variable, envPrefix)
		if !ok || !ours || name == "" || slices.Contains(reserved, name) || serviceVariable.MatchString(name) {
			continue
		}
		name = strings.ReplaceAll(strings.ToLower(name), "_", ".")
		entries = append(entries, settings.Entry{Name: name, Value: value, Where: "environment variable " + variable})
	}
	slices.SortFunc(entries, func(a, b settings.Entry) int { return strings.Compare(a.Name, b.Name) })
	return entries
}

// New makes the configuration of a broker from layers of entries; a later layer wins. It resolves
// the variables of config providers. Its error names everything that is wrong, each with its place.
func New(layers ...[]settings.Entry) (*Broker, error) {
	l := loader{entries: make(map[string]settings.Entry)}
	for _, layer := range layers {
		l.add(layer)
	}
	return l.load()
}

func (l *loader) load() (*Broker, error) {
	written := maps.Clone(l.entries)
	vars, err := settings.ResolveVariables(l.entries)
	if err != nil {
		return nil, err
	}
	b, err := l.broker(vars)
	if err != nil {
		err = vars.RedactError(err)
		for _, warning := range vars.Warnings() { // often the cause
			err = errors.Join(err, errors.New(warning))
		}
		return nil, err
	}
	b.provided = changedNames(written, l.entries)
	for i, warning := range b.Warnings {
		b.Warnings[i] = vars.Redact(warning)
	}
	b.Warnings = append(b.Warnings, vars.Warnings()...)
	return b, nil
}

func (l *loader) broker(vars *settings.Variables) (*Broker, error) {
	l.nodeID()
	static := l.checkEntries()
	if err := errors.Join(l.errs...); err != nil {
		return nil, err
	}
	b := &Broker{values: values{static: static}, where: make(map[string]string), inContainer: l.inContainer}
	b.WithoutEffect, b.Warnings = slices.DeleteFunc(l.withoutEffect, vars.ConfiguresProvider), l.warnings
	for name, e := range l.entries {
		b.where[name] = e.Where
	}
	b.values.merge()
	return b, b.resolve()
}

// loader gathers what New is given.
type loader struct {
	entries       map[string]settings.Entry
	withoutEffect []string
	warnings      []string
	errs          []error
	inContainer   bool
}

// add lays one source over what is there, in whatever unit either speaks. A name that a source gives twice has the last
// of its values, as in Kafka, and a warning.
func (l *loader) add(layer []settings.Entry) {
	for _, e := range layer {
		for _, name := range stronger(e.Name) {
			delete(l.entries, name)
		}
	}
	seen := make(map[string]string)
	for _, e := range layer {
		if l.clearsExpectedCluster(e) {
			l.warnings = append(l.warnings, fmt.Sprintf("%s: %s is empty, so the value of %s stays in effect", e.Where, e.Name, l.entries[e.Name].Where))
			continue
		}
		if first, twice := seen[e.Name]; twice {
			l.warnings = append(l.warnings, fmt.Sprintf("%s: %s was already set at %s; the later value takes precedence", e.Where, e.Name, first))
		}
		seen[e.Name] = e.Where
		l.entries[e.Name] = e
	}
}

// stronger returns the names that say the same as name, and count more within one source.
func stronger(name string) []string {
	if name == "log.dir" {
		return []string{"log.dirs"}
	}
	if row := brokerByName[name]; row != nil && slices.Contains(row.Synonyms, name) {
		return row.Synonyms[:slices.Index(row.Synonyms, name)]
	}
	return nil
}

// nodeID makes broker.id, the older name, mean node.id.
func (l *loader) nodeID() {
	old, ok := l.entries["broker.id"]
	if !ok {
		return
	}
	delete(l.entries, "broker.id")
	if now, both := l.entries["node.id"]; both && strings.TrimSpace(now.Value) != strings.TrimSpace(old.Value) {
		l.errs = append(l.errs, fmt.Errorf("%s: broker.id=%s is not node.id=%s (%s); delete broker.id", old.Where, old.Value, now.Value, now.Where))
		return
	}
	l.entries["node.id"] = settings.Entry{Name: "node.id", Value: old.Value, Where: old.Where}
}

// checkEntries judges each entry alone and returns the values of all.
func (l *loader) checkEntries() map[string]string {
	static := make(map[string]string)
	for _, name := range slices.Sorted(maps.Keys(l.entries)) {
		if len(l.errs) == settings.ProblemsMax {
			l.errs = append(l.errs, fmt.Errorf("stopped checking after %d problems", settings.ProblemsMax))
			break
		}
		e := l.entries[name]
		if row := brokerByName[name]; row != nil && row.Type == List {
			e.Value = settings.TrimTrailingComma(e.Value)
		}
		switch value, err := l.checkWithUnits(e); {
		case err == nil:
			static[name] = value
		case isLenient(name):
			l.warnings = append(l.warnings, ignoredWarning(e, err))
		default:
			l.errs = append(l.errs, fmt.Errorf("%s: %w", e.Where, err))
		}
	}
	static["broker.id"] = static["node.id"]
	return static
}

func (l *loader) checkEntry(e settings.Entry) error {
	row := brokerRow(e.Name)
	switch {
	case saslRow(e.Name) != nil:
		return nil // see checkSASLValues
	case row == nil && !strings.Contains(e.Name, ".") && l.hasSecret():
		return errors.New("unknown config name, which is not shown because it may be part of a key or password; " +
			"if a value takes several lines, end all but the last with a backslash")
	case row == nil && !withoutRow(e.Name):
		return unknownBroker(e.Name, brokerNames)
	case row == nil:
		if err := refuseUnsafe(e.Name, e.Value); err != nil {
			return err
		}
		l.withoutEffect = append(l.withoutEffect, e.Name)
		return nil
	}
	if _, err := row.parse(e.Value); err != nil {
		return err
	}
	if row.NoEffect {
		l.withoutEffect = append(l.withoutEffect, e.Name)
	}
	return nil
}

// hasSecret reports whether a setting of type Password is given, in any of its forms.
func (l *loader) hasSecret() bool {
	for name := range l.entries {
		if rest, ok := listenerOverride(name); ok {
			name = rest
		}
		if row := brokerByName[name]; row != nil && row.Type == Password {
			return true
		}
	}
	return false
}

// unsafe are names without a row whose values promise what is not kept: what they may
// be set to all the same, and what is missing.
var unsafe = map[string]struct{ harmless, missing string }{
	"alter.config.policy.class.name": {"", "policies are not supported yet, so it would not be enforced"},
	"client.quota.callback.class":    {"", "Java callbacks cannot be loaded, so its quotas would not be enforced"},
	"create.topic.policy.class.name": {"", "policies are not supported yet, so it would not be enforced"},
}

func refuseUnsafe(name, value string) error {
	base := name
	if rest, ok := listenerOverride(name); ok {
		base = rest
		if row := brokerByName[rest]; row != nil {
			_, err := row.parse(value)
			return err
		}
	}
	u, ok := unsafe[base]
	if value = strings.TrimSpace(value); !ok || value == "" || strings.EqualFold(value, u.harmless) {
		return nil
	}
	return fmt.Errorf("%s=%s: %s; delete the line to run without it", name, value, u.missing)
}

// checkWithUnits is checkEntry for a value that may have a unit. It returns the plain value.
func (l *loader) checkWithUnits(e settings.Entry) (plain string, err error) {
	if brokerByName[e.Name] != nil {
		if e.Value, err = settings.ConvertUnit(e.Name, e.Value); err != nil {
			return "", err
		}
	}
	return e.Value, l.checkEntry(e)
}
