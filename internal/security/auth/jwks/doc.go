// Package jwks reads the signing keys of an identity provider from a JSON Web Key Set (RFC 7517). It
// accepts the deviations that Apache Kafka's jose4j does, and names each key that it leaves out.
//
// Goroutines, locks, files: none.
package jwks
