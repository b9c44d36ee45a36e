// Package topiclog follows a compacted topic that holds the state of a service, as those of Connect
// workers and of the schema registry do. It reads committed records only.
//
// A Log owns one Kafka client and one goroutine, which applies the records.
package topiclog
