package connectkinds

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/manifest"
	"github.com/moldau/moldau/internal/connect/plugins"
)

// ownPrefix starts the variables that apply resolves, such as ${apply:env:NAME}. All others are the worker's.
const ownPrefix = "${apply:"

var ownVariable = regexp.MustCompile(`\$\{apply:(env|file|directory):[^}]*\}`)

// checkValues refuses what would be stored as text, although it stands for a secret.
func checkValues(where manifest.Position, config map[string]string) error {
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(config)) {
		switch text := ownVariable.ReplaceAllString(config[name], ""); {
		case strings.Contains(text, ownPrefix):
			errs = append(errs, where.Of(name).Errorf("%s: write ${apply:env:NAME}, ${apply:file:PATH:KEY} or ${apply:directory:PATH:FILE}", name))
		case plugins.HasMask(text):
			errs = append(errs, where.Of(name).Errorf("%s has a masked secret; write a reference such as ${apply:env:NAME} in its place", name))
		}
	}
	return errors.Join(errs...)
}

func resolve(secrets *apply.Secrets, written string) (resolved string, err error) {
	resolved = ownVariable.ReplaceAllStringFunc(written, func(variable string) (value string) {
		if err == nil {
			value, err = secrets.Resolve("${" + strings.TrimPrefix(variable, ownPrefix))
		}
		return value
	})
	return resolved, err
}

// couldResolveTo reports whether some values of the variables in written give a stored value.
func couldResolveTo(written, stored string) bool {
	parts := ownVariable.Split(written, -1)
	for i, part := range parts {
		parts[i] = regexp.QuoteMeta(part)
	}
	matches, _ := regexp.MatchString("(?s)^"+strings.Join(parts, ".+")+"$", stored)
	return matches
}

// couldMask reports whether a value has all that a masked one shows.
func couldMask(masked, value string) bool {
	return couldResolveTo(strings.Join(plugins.AroundMasks(masked), ownPrefix+"env:}"), value)
}

// couldBeShownAs reports whether a worker could show a value with variables as it does. It may have masked
// some of the variables, and some of the text between them.
func couldBeShownAs(written, shown string) bool {
	return couldResolveTo(written, shown) || couldMask(shown, written) || couldResolveTo(plugins.MaskUnknown("", written), shown)
}

var (
	anyVariable = regexp.MustCompile(`\$\{[^:}]+:`)
	urlWithPath = regexp.MustCompile(`https?://[^/?]*[/?].`)
)

// mayHaveBeenSecret reports whether an old value can have a secret that no mask covers. Nothing records
// where an earlier file had variables, so it goes by the present file, and suspects the paths of URLs.
func mayHaveBeenSecret(old, written string) bool {
	return anyVariable.MatchString(written) || urlWithPath.MatchString(old)
}

// withReferences returns a masked config with a variable in the place of each mask.
func withReferences(noun, resource string, masked map[string]string) manifest.Configs {
	config := make(manifest.Configs)
	for name, value := range masked {
		parts := plugins.AroundMasks(value)
		for i := 1; i < len(parts); i++ {
			key := name
			if len(parts) > 2 {
				key = fmt.Sprintf("%s#%d", name, i)
			}
			parts[i] = ownPrefix + strings.TrimPrefix(apply.SecretReference(noun, resource, key), "${") + parts[i]
		}
		config[name] = strings.Join(parts, "")
	}
	return config
}
