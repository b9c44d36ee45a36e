// Package tagged carries JSON values in the tagged fields (KIP-482) of Kafka's requests and
// responses. A peer that does not know a tag ignores it. The package has no state.
package tagged
