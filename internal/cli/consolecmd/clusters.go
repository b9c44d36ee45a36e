package consolecmd

import (
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/console"
	"github.com/moldau/moldau/internal/security/clientsec"
)

const (
	// clustersMax keeps a browser's cookies, one for each cluster, within what proxies accept.
	clustersMax = 32
	// clusterVariable stands for a cluster's name in the audience and the scopes of an OIDC login.
	clusterVariable = "{cluster}"
)

// A target is one cluster that the console serves.
type target struct {
	name         string // "" without --clusters
	client       *remote.Brokers
	registryURLs []string
	connectURL   string
}

// targets returns the clusters of --clusters, or else the one that the client flags name.
func (f *consoleFlags) targets(env *command.Env) (targets []target, err error) {
	if f.client.Flags.Changed("clusters") {
		targets, err = f.contextTargets(env)
	} else {
		targets = []target{{client: &f.client, registryURLs: f.registryURLs, connectURL: f.options.ConnectURL}}
	}
	if err != nil {
		return nil, err
	}
	for _, name := range f.readOnlyClusters {
		if !slices.ContainsFunc(targets, func(t target) bool { return t.name == name }) {
			return nil, command.Usagef("--read-only-clusters: %q is not one of --clusters", name)
		}
	}
	return targets, nil
}

func (f *consoleFlags) contextTargets(env *command.Env) (targets []target, _ error) {
	for _, flag := range append(remote.SecurityFlagNames(), "brokers", "context", "connect-url", "schema-registry-url") {
		if f.client.Flags.Changed(flag) {
			return nil, command.Usagef("--%s cannot be used with --clusters; give each cluster its own with moldau ctx add", flag)
		}
	}
	if len(f.clusters) == 0 || len(f.clusters) > clustersMax {
		return nil, command.Usagef("--clusters takes 1 to %d contexts; moldau ctx ls lists them", clustersMax)
	}
	contexts, err := remote.LoadContexts(env)
	if err != nil {
		return nil, err
	}
	for _, entry := range f.clusters {
		t, err := f.contextTarget(contexts, strings.TrimSpace(entry))
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(targets, func(other target) bool { return strings.EqualFold(other.name, t.name) }) {
			return nil, command.Usagef("--clusters has %q twice", t.name)
		}
		if i := slices.IndexFunc(targets, func(other target) bool { return other.client.Addrs == t.client.Addrs }); i >= 0 {
			return nil, command.Usagef("--clusters: %s and %s have the same brokers, so what restricts one could be done in the other; serve only one", targets[i].name, t.name)
		}
		targets = append(targets, t)
	}
	return targets, nil
}

// contextTarget takes CONTEXT or NAME=CONTEXT. The variables of the client flags do not apply, since
// their password or token would go to every cluster.
func (f *consoleFlags) contextTarget(contexts *remote.ContextsFile, entry string) (t target, _ error) {
	name, contextName, renamed := strings.Cut(entry, "=")
	if !renamed {
		contextName = name
	}
	if !regexp.MustCompile(`^[A-Za-z0-9][\w.-]{0,39}$`).MatchString(name) {
		return t, command.Usagef("--clusters: %q cannot be part of a URL; write NAME=CONTEXT, with a name of up to 40 ASCII letters, digits and ._-", name)
	}
	c, err := contexts.Find(contextName)
	if err != nil {
		return t, err
	}
	client := &remote.Brokers{Env: f.client.Env, Addrs: strings.Join(c.Brokers, ","), Timeout: f.client.Timeout, Settings: c.Settings}
	if _, scheme, _ := remote.ParseSeeds(client.Addrs); scheme != "" && c.Settings[clientsec.Protocol] == "" { // Seeds has the error
		client.Settings = c.Settings.Override(clientsec.Settings{clientsec.Protocol: scheme})
	}
	if s := client.Settings; f.asMe && strings.HasPrefix(s[clientsec.Protocol], "SASL") && !remote.HasLogin(s) && !s.UsesKerberos() {
		return t, fmt.Errorf("context %q has no login for --as-me; give it one with moldau ctx add --replace", contextName)
	}
	for _, url := range []string{c.RegistryURL, c.ConnectURL} {
		if _, err := settings.ParseServiceURL(url); url != "" && err != nil {
			return t, fmt.Errorf("context %q: the URL of its schema registry or of Connect: %w", contextName, err)
		}
	}
	t = target{name: name, client: client, connectURL: c.ConnectURL}
	if c.RegistryURL != "" {
		t.registryURLs = []string{c.RegistryURL}
	}
	return t, nil
}

// configFor adds what is a target's own to the config that all share.
func (f *consoleFlags) configFor(t target, cfg console.Config) (_ console.Config, err error) {
	cfg.Name, cfg.RegistryURLs, cfg.ConnectURL = t.name, t.registryURLs, t.connectURL
	if t.name == "" {
		cfg.Cluster, err = f.cluster(t.client, cfg.Logger)
		return cfg, err
	}
	cfg.Logger = cfg.Logger.With(slog.String("cluster", t.name))
	cfg.ReadOnly = cfg.ReadOnly || slices.Contains(f.readOnlyClusters, t.name)
	cfg.OIDC.Audience = strings.ReplaceAll(cfg.OIDC.Audience, clusterVariable, t.name)
	cfg.OIDC.Scopes = slices.Clone(cfg.OIDC.Scopes)
	for i, scope := range cfg.OIDC.Scopes {
		cfg.OIDC.Scopes[i] = strings.ReplaceAll(scope, clusterVariable, t.name)
	}
	if cfg.Cluster, err = f.cluster(t.client, cfg.Logger); err != nil {
		return cfg, fmt.Errorf("cluster %s: %w", t.name, err)
	}
	return cfg, nil
}
