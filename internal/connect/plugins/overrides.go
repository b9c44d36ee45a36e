package plugins

import (
	"maps"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/clients"
	"github.com/moldau/moldau/internal/security/clientsec"
)

// The worker's settings that say which client settings a connector may override.
const (
	OverridePolicySetting    = "connector.client.config.override.policy"
	OverrideAllowlistSetting = "connector.client.config.override.allowlist"
)

// ClientOf returns the prefix of the settings that say who a connector of a kind is. All clients of
// a connector share that identity, also a sink's producer of dead letters.
func ClientOf(kind Kind) string {
	if kind == Source {
		return "producer."
	}
	return "consumer."
}

// WorkerSecurity returns the security settings of the connectors of a kind that override none.
func (l *Loader) WorkerSecurity(kind Kind) clientsec.Settings {
	return clientsec.Select(l.Worker).Override(clientsec.Select(l.Worker.Under(ClientOf(kind))))
}

// Confined reports whether OpenFile opens only the files in some directories.
func (l *Loader) Confined() bool { return len(l.Worker.List(AllowedPathsSetting)) > 0 }

func (l *Loader) mayOverride(setting string) bool {
	switch l.Worker[OverridePolicySetting] {
	case "None":
		return false
	case "Principal":
		return slices.Contains([]string{clientsec.Protocol, clientsec.JAASConfig, clientsec.Mechanism}, setting)
	case "Allowlist":
		return slices.Contains(l.Worker.List(OverrideAllowlistSetting), setting)
	}
	return true
}

// overrides checks a connector's overrides of client settings, and sets its Security.
func (ld *loading) overrides() {
	c, protocol := ld.c, ld.Worker[clientsec.Protocol]
	prefix := ClientOf(c.Kind()) + "override."
	own := clientsec.Select(c.Config.Under(prefix))
	for _, name := range slices.Sorted(maps.Keys(c.raw)) {
		client, setting, ok := strings.Cut(name, ".override.")
		value := strings.TrimSpace(c.Config[name])
		switch {
		case !ok || !slices.Contains([]string{"producer", "consumer", "admin"}, client):
		case !ld.mayOverride(setting):
			ld.fail(name, "the worker's %s is %s, which does not allow this override", OverridePolicySetting, ld.Worker[OverridePolicySetting])
		case setting == "bootstrap.servers" || setting == clientsec.Protocol && !strings.EqualFold(value, protocol):
			ld.fail(name, "a connector uses the worker's connection; run another worker for another cluster")
		case clientsec.IsSASL(setting) && !strings.HasPrefix(protocol, "SASL"), clientsec.IsTLS(setting) && !strings.HasSuffix(protocol, "SSL"):
			ld.fail(name, "a connector uses the worker's connection, on which this has no effect: its security.protocol is %s", protocol)
		case clientsec.IsSetting(setting) && setting != clientsec.Protocol && value != strings.TrimSpace(own[setting]):
			ld.fail(name, "all clients of a connector have one identity; set %s%s to the same value", prefix, setting)
		case clientsec.IsSetting(setting):
			kind := connect.SettingString
			if clientsec.IsSecret(setting) {
				kind = connect.SettingPassword
			}
			c.Definitions = append(c.Definitions, Definition{connect.Setting{Name: name, Type: kind, Doc: "A security setting of the connector's clients."}, "Clients"})
		}
	}
	if delete(own, clientsec.Protocol); len(own) > 0 {
		ld.report(clients.CheckFiles(prefix, own, ld.Confined(), ld.OpenFile), "", prefix)
		c.Security = inherit(ld.WorkerSecurity(c.Kind()), own)
	}
}

// inherit returns a connector's own security settings with what it may have of the worker's: how to
// reach the brokers, and never the worker's login, which a token endpoint, a weaker mechanism or
// another CA of the connector's choice would give away. Under SASL a certificate only opens the
// listener, so it stays for as long as the connector leaves TLS alone.
func inherit(worker, own clientsec.Settings) clientsec.Settings {
	merged := worker.Without(func(name string) bool {
		return clientsec.IsCredential(name) && (clientsec.IsSASL(name) || own.Has(clientsec.IsTLS))
	}).Override(own)
	if url := worker[clientsec.TokenURL]; strings.HasPrefix(url, "http") && own[clientsec.TokenURL]+own[clientsec.Token] == "" {
		merged[clientsec.TokenURL] = url // an endpoint, unlike a token file, is no credential
	}
	return merged
}
