// Package handler serves the Kafka APIs, with one file for each.
//
// Each file registers a row for its API (see [API]): versions, listeners, limits and ordering. The
// server's policy, the ApiVersions response and docs/reference/compatibility.md are derived from
// those rows. A handler decodes the request, checks authorization, calls the package that
// implements the operation, and maps the result to Kafka's error codes. The rules themselves belong
// in those packages.
//
// Handlers run on the goroutine of their connection, and most simply block there when they have to
// wait. Produce instead defers its response, so that the connection can go on to the next request.
// Start at produce.go for the write path, and at fetch.go for the read path.
//
// The package's only long-lived goroutine is that of topicCreator, while there are topics to create
// automatically. fetchSessions.mu is taken before fetchSession.unwatching; the other locks are
// leaves.
//
// Kafka counterpart: kafka.server.KafkaApis.
package handler
