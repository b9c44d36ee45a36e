// Package bundle collects the archive of moldau debug bundle (ADR 0083, docs/reference/debug-bundle.md).
//
// Every file has its own time limit, and a failure becomes an entry of the manifest. Nodes redact what they
// send. What comes from Kafka's own APIs, Connect and the registry is redacted here.
package bundle
