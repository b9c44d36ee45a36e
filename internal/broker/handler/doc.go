// Package handler answers the requests of the Kafka protocol, one file an API.
//
// Each file registers one row for its API (see API): versions, listeners, limits and ordering.
// The server's policy, ApiVersions and docs/reference/compatibility.md come from those rows. A handler decodes,
// asks the packages below, and maps what they say to Kafka's error codes; the rules
// themselves live below. Handlers run on the goroutine of their connection and may
// block there, for only Produce overlaps with what follows it.
//
// Goroutines: that of topicCreator, while there are topics to create on demand.
// Locks: fetchSessions.mu (the cache of fetch sessions), then session.mu;
// topicCreator.mu. Kafka counterpart: kafka.server.KafkaApis.
package handler
