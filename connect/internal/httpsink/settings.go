package httpsink

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
)

// Invalid returns a [connect.SettingError].
func Invalid(setting, format string, args ...any) error {
	return &connect.SettingError{Name: setting, Err: fmt.Errorf(format, args...)}
}

// Unsupported describes settings of a Java connector that change what it does, and that its
// counterpart here lacks.
type Unsupported struct {
	// Name is a setting, or a prefix if it ends in a dot.
	Name string
	// Harmless are the values, beside the empty one, that ask for what the connector does anyway.
	Harmless []string
	Advice   string
}

// UnsupportedTLS lists Kafka's TLS settings under prefix, other than the trust store's location.
func UnsupportedTLS(prefix string) []Unsupported {
	const advice = "TLS takes only CA certificates, as a PEM file in "
	location := prefix + "ssl.truststore.location"
	return []Unsupported{
		{prefix + "ssl.truststore.type", []string{"PEM"}, advice + location},
		{prefix + "ssl.protocol", []string{"TLS", "TLSv1.2", "TLSv1.3"}, "TLS 1.2 or 1.3 is negotiated"},
		{prefix + "ssl.endpoint.identification.algorithm", []string{"https"}, "host names are always verified"},
		{prefix + "ssl.", nil, advice + location},
	}
}

// Ignored returns the settings of a Java connector that need no effect here: those that only tune,
// those of Confluent's licence, and those of table, which are accepted only with a harmless value.
func Ignored(table []Unsupported, tuning ...string) []string {
	names := append([]string{"confluent.license*", "confluent.topic*"}, tuning...)
	for _, u := range table {
		if u.Harmless != nil {
			names = append(names, u.Name)
		}
	}
	return names
}

// CheckUnsupported returns an error for each entry of cfg that is not one of own, and whose first
// match in table does not allow its value.
func CheckUnsupported(cfg connect.Config, own connect.Settings, table []Unsupported) error {
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(cfg)) {
		value := strings.TrimSpace(cfg[name])
		i := slices.IndexFunc(table, func(u Unsupported) bool {
			return u.Name == name || strings.HasSuffix(u.Name, ".") && strings.HasPrefix(name, u.Name)
		})
		switch {
		case i < 0 || value == "" || slices.ContainsFunc(own, func(s connect.Setting) bool { return s.Name == name }):
		case table[i].Harmless == nil:
			errs = append(errs, Invalid(name, "this setting is not supported, so remove it; %s", table[i].Advice))
		case !slices.ContainsFunc(table[i].Harmless, func(h string) bool { return strings.EqualFold(h, value) }):
			errs = append(errs, Invalid(name, "only %s is supported; %s", strings.Join(table[i].Harmless, " or "), table[i].Advice))
		}
	}
	return errors.Join(errs...)
}
