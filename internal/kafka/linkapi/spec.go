package linkapi

import (
	"errors"
	"fmt"
	"net"
	"regexp"
	"strings"
)

// Spec says what a link copies. It has no secrets.
type Spec struct {
	Source []string `json:"source"` // bootstrap addresses

	// Topics selects by the name on the source. A name that begins with '_' is selected only by a pattern
	// that does so too.
	Topics Filter `json:"topics"`
	// A topic's name here is that on the source, without SourcePrefix and with Prefix. Only a reversed link
	// has a SourcePrefix.
	Prefix       string `json:"prefix,omitempty"`
	SourcePrefix string `json:"source_prefix,omitempty"`
	// Replicas is the replication factor of new topics. 0 means the source's, or less with fewer brokers.
	Replicas int `json:"replicas,omitempty"`

	// Configs selects the names of the topic configs that follow the source, and TopicConfigs overrides them.
	Configs      Filter            `json:"configs"`
	TopicConfigs map[string]string `json:"topic_configs,omitempty"`
	// OwnRetention lets each topic's retention here decide what is deleted, instead of the source's log start.
	OwnRetention bool `json:"own_retention,omitempty"`

	Groups   Filter `json:"groups"`   // by group id
	ACLs     Filter `json:"acls"`     // by principal
	Subjects Filter `json:"subjects"` // of schemas, if both registries are named

	SourceRegistry string `json:"source_registry,omitempty"` // URL
	TargetRegistry string `json:"target_registry,omitempty"`

	// BytesPerSecond limits what all brokers together fetch. 0 is no limit.
	BytesPerSecond int64 `json:"bytes_per_second,omitempty"`
	// Connections is the most that one broker opens for fetches from one broker of the source.
	Connections int `json:"connections"`
}

// The bounds of Spec.Connections.
const (
	DefaultConnections = 4
	ConnectionsMax     = 64
)

// Credentials are the secrets of a link. No response has them.
type Credentials struct {
	// Source has the security settings of a Kafka client. None of them names a file.
	Source map[string]string `json:"source,omitempty"`

	SourceRegistry RegistryLogin `json:"source_registry,omitzero"`
	TargetRegistry RegistryLogin `json:"target_registry,omitzero"`
}

// IsZero reports whether no part is set.
func (c Credentials) IsZero() bool {
	return len(c.Source) == 0 && c.SourceRegistry == RegistryLogin{} && c.TargetRegistry == RegistryLogin{}
}

// RegistryLogin is how a link reaches a schema registry.
type RegistryLogin struct {
	User     string `json:"user,omitempty"`
	Password string `json:"password,omitempty"`
	Token    string `json:"token,omitempty"`
	CA       string `json:"ca,omitempty"` // PEM
}

var (
	validName   = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9._-]{0,99}$`)
	validPrefix = regexp.MustCompile(`^[a-zA-Z0-9._-]{0,100}$`)
)

// CheckName checks the name of a link.
func CheckName(name string) error {
	if !validName.MatchString(name) {
		return fmt.Errorf("%.120q cannot name a link: use up to 100 ASCII letters, digits, '.', '_' and '-', beginning with a letter or digit", name)
	}
	return nil
}

// Check returns the first mistake that can be found without the clusters.
func (s *Spec) Check() error {
	for _, address := range s.Source {
		if host, port, err := net.SplitHostPort(address); err != nil || host == "" || port == "" || strings.Contains(address, "/") {
			return fmt.Errorf("the source address %q is not HOST:PORT", address)
		}
	}
	for _, url := range []string{s.SourceRegistry, s.TargetRegistry} {
		if strings.Contains(url, "@") {
			return errors.New("the URL of a registry cannot have a user or password, because it is shown; give them separately")
		}
	}
	switch {
	case len(s.Source) == 0:
		return errors.New("the link has no source address")
	case len(s.Topics.Include) == 0:
		return errors.New("the link selects no topics; the pattern .* selects all")
	case !validPrefix.MatchString(s.Prefix):
		return fmt.Errorf("the prefix %.120q cannot be part of a topic name: use up to 100 ASCII letters, digits, '.', '_' and '-'", s.Prefix)
	case s.Replicas < 0 || s.Replicas > 1000:
		return fmt.Errorf("the replication factor %d is not between 1 and 1000", s.Replicas)
	case s.BytesPerSecond < 0:
		return fmt.Errorf("the throttle of %d bytes per second is negative", s.BytesPerSecond)
	case s.Connections < 1 || s.Connections > ConnectionsMax:
		return fmt.Errorf("%d connections are not between 1 and %d", s.Connections, ConnectionsMax)
	case (s.SourceRegistry == "") != (s.TargetRegistry == ""):
		return errors.New("schemas follow only if both the source's registry and this cluster's are named")
	}
	for _, f := range []Filter{s.Topics, s.Configs, s.Groups, s.ACLs, s.Subjects} {
		if _, err := f.Compile(); err != nil {
			return err
		}
	}
	return nil
}

// TargetName returns the name that a topic of the source has here.
func (s *Spec) TargetName(source string) string {
	return s.Prefix + strings.TrimPrefix(source, s.SourcePrefix)
}
