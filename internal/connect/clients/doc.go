// Package clients turns the settings of Kafka's Java clients into options for franz-go, for a
// Connect worker and for connectors that reach another cluster. It also names the entries in which a
// worker describes itself to its connectors.
//
// Settings that the tables here do not list have no effect. A security setting that cannot be
// honoured is an error, never a fallback to plaintext.
package clients
