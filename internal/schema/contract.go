package schema

// A Contract says what a topic demands of the keys and the values that are written to it. The zero
// value demands nothing.
type Contract struct{ Key, Value Demand }

// A Demand is one level of a Contract. Null passes at every level.
type Demand uint8

const (
	// Anything accepts all bytes.
	Anything Demand = iota
	// RegisteredID demands the id of a schema of the topic's subject.
	RegisteredID
	// ValidPayload also demands a payload that is a value of that schema.
	ValidPayload
)
