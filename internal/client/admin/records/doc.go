// Package records reads, shows and writes the records of a topic for the command line and the HTTP API.
//
//   - line.go, input.go: a record as a line of JSON, which cat prints and put reads.
//   - decode.go, encode.go: keys and values that carry a schema id.
//   - scan.go, lane.go, offsets.go, fetch.go, memory.go, cursor.go: a bounded scan of a topic in either direction.
//   - leaders.go: requests to the leaders of a topic.
//   - write.go, partitioner.go: writing a small set of records, with the broker's reason for a rejection.
//
// The package works with any Kafka cluster. It keeps no goroutine beyond the timeout of a request.
package records
