// Package api is the HTTP API under /api/v1, with its OpenAPI document. It reaches the brokers as a
// Kafka client with the identity of each request's Caller, so their ACLs and quotas decide, and it
// works with any Kafka cluster. It does not authenticate: package console puts a Caller in the context.
//
// There is one file for each noun. The logic that the command line shares is in package admin.
//
// An API keeps a Kafka client for each recent caller, and closes it after a minute without requests.
// Without callers it has no goroutine and no connection.
package api
