// Package scram is the server side of SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802, RFC 7677) as
// Apache Kafka has it: without channel binding, and without SASLprep, so a password is its UTF-8
// bytes. ADR 0039 says why it is not a library's.
package scram
