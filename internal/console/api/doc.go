// Package api is the HTTP API under /api/v1, with its OpenAPI document. It reaches the brokers as a
// Kafka client with the identity of each request's Caller, so their ACLs and quotas decide, and it
// works with any Kafka cluster. It does not authenticate: package console puts a Caller in the context.
//
// There is one file for each noun. The logic that the command line shares is in package admin.
//
// The requests of one caller share a Kafka client for a minute. Each request begins with a survey of
// the brokers, which lets it skip those that hang and name them in its warnings. Without callers, an
// API has no goroutine and no connection.
package api
