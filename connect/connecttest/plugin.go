package connecttest

import (
	"errors"
	"fmt"
	"regexp"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/plugins"
)

var secretName = regexp.MustCompile(`(?i)(password|passphrase|secret|secret\.access\.key|secret\.key)$`)

// checkPlugin checks what users see of a plugin before it runs.
func checkPlugin(p connect.Plugin, kind plugins.Kind) error {
	var errs []error
	check := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	check(p.Class != "", "the plugin has no Class")
	check(p.Doc != "", "the plugin has no Doc")
	check(plugins.KindOf(&p) == kind, "the plugin must have one New function, for a %s", kind)
	seen := map[string]bool{}
	for _, s := range p.Settings {
		check(!seen[s.Name], "setting %q is defined twice", s.Name)
		check(s.Doc != "", "setting %q has no Doc", s.Name)
		check(!secretName.MatchString(s.Name) || s.Type == connect.SettingPassword, "setting %q must be of type SettingPassword, so that it is masked", s.Name)
		_, err := connect.Settings{s}.Parse(nil)
		check(s.Default == "" || err == nil, "the default is invalid: %v", err)
		seen[s.Name] = true
	}
	for _, name := range p.Ignored {
		check(!seen[name], "setting %q is both defined and ignored", name)
	}
	return errors.Join(errs...)
}
