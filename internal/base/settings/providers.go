package settings

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// ProvidersSetting lists the aliases of the config providers in use.
const ProvidersSetting = "config.providers"

// A provider returns the value of the variable ${ALIAS:PATH:KEY} (KIP-421). Its errors never
// contain a value.
type provider func(path, key string) (string, error)

// providerClasses maps Kafka's built-in providers to their customary aliases.
var providerClasses = map[string]string{
	"org.apache.kafka.common.config.provider.EnvVarConfigProvider":    "env",
	"org.apache.kafka.common.config.provider.FileConfigProvider":      "file",
	"org.apache.kafka.common.config.provider.DirectoryConfigProvider": "directory",
}

// newProvider makes the provider with an alias from its config.providers.ALIAS.* entries. Unlike
// Kafka it needs no class if the alias is the customary one.
func newProvider(alias string, entries map[string]Entry, open opener) (provider, error) {
	prefix := ProvidersSetting + "." + alias + "."
	kind := alias
	if class, ok := entries[prefix+"class"]; ok {
		kind = providerClasses[strings.TrimSpace(class.Value)]
	}
	allowed := SplitList(TrimTrailingComma(entries[prefix+"param.allowed.paths"].Value))
	switch kind {
	case "env":
		return envProvider(entries[prefix+"param.allowlist.pattern"])
	case "file":
		return fileProvider(allowed, open), nil
	case "directory":
		return directoryProvider(allowed, open), nil
	}
	return nil, fmt.Errorf("%s: %s: provider %q is not built in, and Java plugins cannot be loaded; set %sclass to "+
		"org.apache.kafka.common.config.provider.EnvVarConfigProvider, FileConfigProvider or DirectoryConfigProvider",
		entries[ProvidersSetting].Where, ProvidersSetting, alias, prefix)
}

// envProvider resolves ${env:NAME} for the names that match allowlist as a whole.
func envProvider(allowlist Entry) (provider, error) {
	allowed, err := regexp.Compile("^(?:" + cmp.Or(strings.TrimSpace(allowlist.Value), ".*") + ")$")
	if err != nil {
		return nil, fmt.Errorf("%s: %s: %w", allowlist.Where, allowlist.Name, err)
	}
	return func(path, key string) (string, error) {
		value, set := os.LookupEnv(key)
		switch {
		case path != "":
			return "", fmt.Errorf("this provider takes neither a path nor a default; write ${PROVIDER:%s}", path)
		case !allowed.MatchString(key):
			return "", fmt.Errorf("%s does not match %s", key, allowlist.Name)
		case !set:
			return "", fmt.Errorf("the environment variable %s is not set", key)
		}
		return value, nil
	}, nil
}

// fileProvider resolves ${file:PATH:KEY} to the value of KEY in the properties file PATH.
func fileProvider(allowed []string, open opener) provider {
	files := make(map[string][]Entry)
	return func(path, key string) (string, error) {
		if _, read := files[path]; !read {
			content, err := readAllowed(path, "", allowed, open)
			if err != nil {
				return "", err
			}
			if files[path], err = ReadProperties(path, content); err != nil {
				return "", err
			}
		}
		for _, e := range slices.Backward(files[path]) {
			if e.Name == key {
				return e.Value, nil
			}
		}
		return "", fmt.Errorf("%s has no property %q", path, key)
	}
}

// directoryProvider resolves ${directory:PATH:KEY} to the contents of the file KEY in PATH.
func directoryProvider(allowed []string, open opener) provider {
	return func(path, key string) (string, error) {
		if key != filepath.Base(key) {
			return "", fmt.Errorf("%q is not a file name", key)
		}
		content, err := readAllowed(path, key, allowed, open)
		if err != nil {
			return "", err
		}
		return DecodeText(content)
	}
}

// readAllowed reads path, or the file name in it, if that is at or below one of the allowed paths.
// An empty list allows all.
func readAllowed(path, name string, allowed []string, open opener) ([]byte, error) {
	if path == "" {
		return nil, errors.New("the path is missing; write ${PROVIDER:PATH:KEY}")
	}
	file := filepath.Join(path, name)
	inside := func(dir string) bool {
		_, ok := relativeTo(dir, file)
		return ok
	}
	if len(allowed) > 0 && !slices.ContainsFunc(allowed, inside) {
		return nil, fmt.Errorf("%s is outside the provider's allowed.paths", file)
	}
	f, err := open(file, allowed)
	if err != nil {
		return nil, err
	}
	return readAndClose(f, FileBytesMax)
}

// Providers resolves variables in settings other than a broker's. It reads each file once.
type Providers struct{ variables *Variables }

// NewProviders returns the providers that the config.providers entries of settings define.
func NewProviders(settings map[string]string) (*Providers, error) {
	return newProviders(settings, "", openFollowingLinks)
}

// NewConfinedProviders is NewProviders for variables that users other than the operator write. The
// providers that read files and have no allowed.paths of their own get allowedPaths, and no symbolic
// link leads out of a provider's paths.
func NewConfinedProviders(settings map[string]string, allowedPaths string) (*Providers, error) {
	return newProviders(settings, allowedPaths, openConfined)
}

func newProviders(settings map[string]string, allowedPaths string, open opener) (*Providers, error) {
	entries := make(map[string]Entry)
	for _, alias := range SplitList(TrimTrailingComma(settings[ProvidersSetting])) {
		entries[ProvidersSetting+"."+alias+".param.allowed.paths"] = Entry{Value: allowedPaths}
	}
	for name, value := range settings {
		if strings.HasPrefix(name, ProvidersSetting) && value != "" {
			entries[name] = Entry{Name: name, Value: value, Where: "worker config"}
		}
	}
	v, err := resolveVariables(entries, open)
	return &Providers{v}, err
}

// Resolve replaces the variables in value, and returns what the providers supplied for them.
func (p *Providers) Resolve(value string) (resolved string, supplied []string, err error) {
	before := len(p.variables.resolved)
	e, err := p.variables.resolve(Entry{Value: value})
	if err != nil {
		return value, nil, fmt.Errorf("cannot resolve a variable: %w", errors.Unwrap(err))
	}
	for _, s := range p.variables.resolved[before:] {
		supplied = append(supplied, s.value)
	}
	return e.Value, supplied, nil
}
