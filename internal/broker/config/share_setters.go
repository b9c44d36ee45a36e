package config

import (
	"strings"

	"github.com/moldau/moldau/internal/broker/queue"
)

// Brokers keep who set DeadLetterTopic or DeadLetterCopy in further configs of the group, which clients
// neither see nor set. See docs/develop/format/metadata.md.
const (
	DeadLetterTopicSetter = DeadLetterTopic + setterSuffix
	DeadLetterCopySetter  = DeadLetterCopy + setterSuffix

	setterSuffix  = ".set.by"
	setterVersion = "1 "
)

// IsSetter reports whether a config of a group says who set another.
func IsSetter(name string) bool {
	return name == DeadLetterTopicSetter || name == DeadLetterCopySetter
}

// EncodeSetter returns the value of such a config.
func EncodeSetter(s queue.Setter) string {
	address, _ := s.Address.MarshalText() // it never fails
	return setterVersion + string(address) + " " + s.Principal
}

// settersOf reads those configs. A value that it does not understand gives a setter without a principal.
func settersOf(overrides map[string]string) (setters []queue.Setter) {
	for _, setting := range []string{DeadLetterTopic, DeadLetterCopy} {
		value, ok := overrides[setting+setterSuffix]
		if !ok {
			continue
		}
		s := queue.Setter{Setting: setting}
		rest, known := strings.CutPrefix(value, setterVersion)
		address, principal, _ := strings.Cut(rest, " ")
		if known && s.Address.UnmarshalText([]byte(address)) == nil {
			s.Principal = principal
		}
		setters = append(setters, s)
	}
	return setters
}
