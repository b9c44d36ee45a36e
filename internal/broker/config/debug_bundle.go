package config

import (
	"cmp"
	"encoding/base64"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/redact"
	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/kafka/debugapi"
	"github.com/moldau/moldau/internal/security/auth/jaas"
)

const debugBundleSetting = "debug.bundle.enable"

// DebugBundle returns debug.bundle.enable.
func (b *Broker) DebugBundle() bool { return b.values.flag(debugBundleSetting) }

// changedNames returns the names whose values differ between two sets of the same entries.
func changedNames(before, after map[string]settings.Entry) (names []string) {
	for name, e := range before {
		if after[name].Value != e.Value {
			names = append(names, name)
		}
	}
	return names
}

// plainRow returns the row of a name that may have a listener's prefix. An unknown one is sensitive.
func plainRow(name string) *Setting {
	if rest, ok := listenerOverride(name); ok {
		name = rest
	}
	return cmp.Or(brokerByName[name], otherByName[name], &Setting{})
}

// withholds reports whether a value stays out of a debug bundle. Whatever a provider has supplied does.
func (b *Broker) withholds(name string) bool {
	return plainRow(name).sensitive() || slices.Contains(b.provided, name)
}

// BundleSettings returns the settings for a debug bundle. Unlike DescribeBroker it has those of single listeners.
func (b *Broker) BundleSettings() []debugapi.Setting {
	all := make(map[string]Described)
	for name, value := range b.values.static {
		all[name] = Described{Value: &value, Type: plainRow(name).Type, Source: SourceStatic}
	}
	for _, d := range b.DescribeBroker() {
		all[d.Name] = d
	}
	var list []debugapi.Setting
	for _, name := range slices.Sorted(maps.Keys(all)) {
		d := all[name]
		s := debugapi.Setting{Name: name, Type: kmsg.ConfigType(d.Type).String(), Source: kmsg.ConfigSource(d.Source).String()}
		if b.withholds(name) && d.Source != SourceDefault {
			s.Value = new(redact.Mask)
		} else if d.Value != nil {
			s.Value = new(redact.URLs(*d.Value))
		}
		list = append(list, s)
	}
	return list
}

// searchedBytesMin is the length from which a secret is masked in messages. Masking a password such as
// "broker" in sentences that anybody can look up would give it away.
const searchedBytesMin = 8

// Secrets returns the secrets of the settings, in case another server repeats one in an error.
func (b *Broker) Secrets() redact.Secrets {
	registry := &b.SchemaRegistry
	all := []string{b.FirstAdmin.Password, registry.Password, base64.StdEncoding.EncodeToString([]byte(registry.User + ":" + registry.Password))}
	all = slices.AppendSeq(all, maps.Values(b.Telemetry.Headers))
	for name, value := range b.values.merged {
		if !b.withholds(name) {
			continue
		}
		all = append(all, value)
		if entry, err := jaas.Parse(value); err == nil {
			all = slices.AppendSeq(all, maps.Values(entry.Options))
		}
	}
	return redact.NewSecrets(slices.DeleteFunc(all, func(s string) bool { return len(s) < searchedBytesMin }))
}
