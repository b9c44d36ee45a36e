package config

import (
	"errors"
	"maps"
	"slices"
	"strings"
)

// Protocol is a listener's security protocol.
type Protocol string

// The security protocols.
const (
	Plaintext     Protocol = "PLAINTEXT"
	SSL           Protocol = "SSL"
	SASLPlaintext Protocol = "SASL_PLAINTEXT"
	SASLSSL       Protocol = "SASL_SSL"
)

// TLS reports whether connections are encrypted.
func (p Protocol) TLS() bool { return p == SSL || p == SASLSSL }

// SASL reports whether clients must log in.
func (p Protocol) SASL() bool { return p == SASLPlaintext || p == SASLSSL }

// Protocol returns the security protocol of a listener, whether or not this node opens it.
func (b *Broker) Protocol(listener string) Protocol {
	if p, ok := b.protocols[listener]; ok {
		return p
	}
	return Plaintext
}

// forListener returns the values as one listener sees them: listener.name.LISTENER.NAME takes
// precedence over NAME.
func (v *values) forListener(listener string) *values {
	return v.withPrefix(listenerPrefix + strings.ToLower(listener) + ".")
}

// withPrefix returns the values with each name that has the prefix laid over the name without it.
func (v *values) withPrefix(prefix string) *values {
	own := *v
	own.merged = maps.Clone(v.merged)
	for name, text := range v.merged {
		if rest, ok := strings.CutPrefix(name, prefix); ok {
			own.merged[rest] = text
		}
	}
	return &own
}

// checkListenerForms rejects the listener.name. settings that would be ignored although they ask
// for protection: those of a secured listener that are not in lower case, and an authorizer.
func (b *Broker) checkListenerForms() error {
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(b.values.static)) {
		setting, ok := listenerOverride(name)
		if !ok {
			continue
		}
		listener, _, _ := strings.Cut(strings.TrimPrefix(name, listenerPrefix), ".")
		listener = strings.ToUpper(listener)
		open := slices.ContainsFunc(b.OpenListeners(), func(l Listener) bool { return l.Name == listener })
		switch lower := strings.ToLower(name); {
		case setting == authorizerClass && strings.TrimSpace(b.values.static[name]) != "":
			errs = append(errs, b.problem(name, "an authorizer applies to all listeners, so this would not be enforced; set %s instead", authorizerClass))
		case name != lower && open && b.Protocol(listener) != Plaintext:
			errs = append(errs, b.problem(name, "it would be ignored, because the names of listeners and mechanisms must be in lower case here; write %s", lower))
		}
	}
	return errors.Join(errs...)
}
