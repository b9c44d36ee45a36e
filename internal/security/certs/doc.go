// Package certs turns Kafka's ssl.* settings into configurations of crypto/tls, for servers and
// clients alike.
//
// Settings names the key store and the trust store. Open loads them into a Source, which picks up
// changed files by itself and keeps what it has while they are unusable. Authority is a small
// certificate authority for development and tests.
//
// Goroutines: none; files are checked by whoever needs a configuration. Locks: Source.mu, a leaf.
//
// Kafka counterpart: DefaultSslEngineFactory and SslPrincipalMapper.
package certs
