// Package converters implements Kafka Connect's converters: strings, bytes, numbers, JSON with and
// without schemas, and the text of headers.
//
// They give the same bytes and values as Kafka's, except where Kafka's would lose data without an
// error; docs/reference/connect-differences.md lists those cases. No error quotes a value from a record, since
// errors reach logs and the REST API.
package converters
