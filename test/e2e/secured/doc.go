// Package secured tests the CLI, Streams and Connect on embedded clusters with TLS, SASL and the
// authorizer. Applications, workers and connectors get only the ACLs in the tables of the manual,
// which the tests read.
package secured
