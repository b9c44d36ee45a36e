package quota

import (
	"fmt"
	"iter"
	"math"

	"github.com/moldau/moldau/internal/control/metadata"
)

// Kind is what a quota limits.
type Kind uint8

// The kinds of quotas. Those before IPConnections apply to users and client ids.
const (
	Produce       Kind = iota // bytes of Produce requests a second
	Fetch                     // bytes of Fetch responses a second
	Request                   // percent of one thread's time
	Mutation                  // partitions created or deleted a second
	IPConnections             // new connections a second from one address
	Connections               // new connections a second to a broker or a listener; a broker setting
	Kinds
)

var keys = [Kinds]string{
	"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate",
	"connection_creation_rate", "max.connection.creation.rate",
}

// Key returns Kafka's name of the quota.
func (k Kind) Key() string { return keys[k] }

// The entity types of KIP-546.
const (
	TypeUser     = "user"
	TypeClientID = "client-id"
	TypeIP       = "ip"
)

// Component returns the component of e that has an entity type, or nil if the type is unknown.
func Component(e *metadata.QuotaEntity, entityType string) *metadata.QuotaName {
	switch entityType {
	case TypeUser:
		return &e.User
	case TypeClientID:
		return &e.ClientID
	case TypeIP:
		return &e.IP
	}
	return nil
}

// Components returns the type and name of each component that e has. The default's name is nil.
func Components(e metadata.QuotaEntity) iter.Seq2[string, *string] {
	return func(yield func(string, *string) bool) {
		for _, entityType := range [...]string{TypeUser, TypeClientID, TypeIP} {
			c := Component(&e, entityType)
			if c.Kind == metadata.QuotaDefault && !yield(entityType, nil) ||
				c.Kind == metadata.QuotaNamed && !yield(entityType, new(c.Name)) {
				return
			}
		}
	}
}

// Name returns the component for a name of the protocol, in which nil is the default.
func Name(name *string) metadata.QuotaName {
	if name == nil {
		return metadata.QuotaName{Kind: metadata.QuotaDefault}
	}
	return metadata.QuotaName{Kind: metadata.QuotaNamed, Name: *name}
}

// CheckValue reports why a quota cannot be set for an entity.
func CheckValue(e metadata.QuotaEntity, key string, value float64) error {
	whole, most := false, math.MaxFloat64
	switch ip := e.IP.Kind != metadata.QuotaAbsent; {
	case ip && key == IPConnections.Key():
		whole, most = true, math.MaxInt32
	case ip:
		return fmt.Errorf("%q is not a quota of an IP address; use %s", key, IPConnections.Key())
	case key == Produce.Key(), key == Fetch.Key():
		whole, most = true, math.MaxInt64
	case key != Request.Key() && key != Mutation.Key():
		return fmt.Errorf("%q is not a quota of a user or client id; use %s, %s, %s or %s",
			key, Produce.Key(), Fetch.Key(), Request.Key(), Mutation.Key())
	}
	switch {
	case !(value > 0): // also NaN
		return fmt.Errorf("%s is %v, must be greater than 0", key, value)
	case value > most:
		return fmt.Errorf("%s is %v, must be at most %v", key, value, most)
	case whole && math.Mod(value, 1) > 1e-6:
		return fmt.Errorf("%s is %v, must be a whole number", key, value)
	}
	return nil
}
