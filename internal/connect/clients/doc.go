// Package clients turns the settings of Kafka's Java clients into options for franz-go, for the
// worker and for connectors that reach another cluster.
//
// Settings that the tables here do not list have no effect. A security setting that cannot be
// honoured is an error, never a fall back to plain text.
package clients
