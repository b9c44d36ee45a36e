package linkkind

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/manifest"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/internal/security/clientsec"
)

// A Registry says how a link reaches a schema registry.
type Registry struct {
	URL      string `yaml:"url" doc:"Without a login."`
	User     string `yaml:"user,omitempty" doc:"For basic authentication."`
	Password string `yaml:"password,omitempty" doc:"A reference such as ${env:NAME}."`
	Token    string `yaml:"token,omitempty" doc:"A bearer token, instead of a user."`
	CA       string `yaml:"ca,omitempty" doc:"The certificates to trust, as PEM or as a reference."`
}

func (l *Link) checkSecurity() error {
	for _, name := range slices.Sorted(maps.Keys(l.Security)) {
		if !clientsec.IsSetting(name) {
			return l.Of("security", name).Errorf("%s is no security setting of a client; delete it", name)
		}
	}
	if len(l.Security) > 0 && l.Security[clientsec.Protocol] == "" {
		return l.Of("security").Errorf("security has no %s, so it would not be used; add one of %s", clientsec.Protocol, strings.Join(clientsec.Protocols, ", "))
	}
	return errors.Join(l.SourceRegistry.check(l.Of("source_registry")), l.TargetRegistry.check(l.Of("target_registry")))
}

func (r Registry) check(where manifest.Position) error {
	if (r.User == "") != (r.Password == "") || r.User != "" && r.Token != "" {
		return where.Errorf("a registry's login is either user and password, or token")
	}
	return nil
}

// credentials resolves the references, and reads the files that the settings name.
func (l Link) credentials(secrets *apply.Secrets) (*linkapi.Credentials, error) {
	var errs []error
	resolve := func(written string, field ...string) string {
		value, err := secrets.Resolve(strings.ReplaceAll(written, "${apply:", "${")) // as connectors spell it
		if err != nil {
			errs = append(errs, l.Of(field...).Errorf("%s: %w", strings.Join(field, ": "), err))
		}
		return value
	}
	login := func(r Registry, field string) linkapi.RegistryLogin {
		return linkapi.RegistryLogin{
			User:     resolve(r.User, field, "user"),
			Password: resolve(r.Password, field, "password"),
			Token:    resolve(r.Token, field, "token"),
			CA:       resolve(r.CA, field, "ca"),
		}
	}
	c := &linkapi.Credentials{SourceRegistry: login(l.SourceRegistry, "source_registry"), TargetRegistry: login(l.TargetRegistry, "target_registry")}
	source := make(clientsec.Settings)
	for _, name := range slices.Sorted(maps.Keys(l.Security)) {
		source[name] = resolve(l.Security[name], "security", name)
		if path := source.File(name); path != "" {
			source.SetFile(name, l.Path(path))
		}
	}
	if len(errs) > 0 || len(source) == 0 {
		return c, errors.Join(errs...)
	}
	var err error
	if c.Source, err = source.Inline(); err != nil {
		return nil, l.Of("security").Errorf("%w", err)
	}
	return c, nil
}

// mayHave reports whether stored credentials are those of l as far as they are shown.
func (l Link) mayHave(shown linkapi.Credentials) bool {
	same := func(name, unset string) bool {
		return strings.EqualFold(cmp.Or(l.Security[name], unset), cmp.Or(shown.Source[name], unset))
	}
	return same(clientsec.Protocol, "PLAINTEXT") && same(clientsec.Mechanism, "") &&
		l.SourceRegistry.mayHave(shown.SourceRegistry) && l.TargetRegistry.mayHave(shown.TargetRegistry)
}

func (r Registry) mayHave(shown linkapi.RegistryLogin) bool {
	return (r.User == "") == (shown.User == "") && (r.Token == "") == (shown.Token == "") && (r.CA == "") == (shown.CA == "")
}

func exportedValue(link, key, shown string) string {
	if shown != linkapi.Hidden {
		return shown
	}
	return apply.SecretReference("link", link, key)
}

func exportedSecurity(link string, shown map[string]string) manifest.Configs {
	security := make(manifest.Configs)
	for name, value := range shown {
		security[name] = exportedValue(link, name, value)
	}
	return security
}

func exportedRegistry(link, side, url string, shown linkapi.RegistryLogin) Registry {
	return Registry{
		URL:      url,
		User:     exportedValue(link, side+".registry.user", shown.User),
		Password: exportedValue(link, side+".registry.password", shown.Password),
		Token:    exportedValue(link, side+".registry.token", shown.Token),
		CA:       exportedValue(link, side+".registry.ca", shown.CA),
	}
}
