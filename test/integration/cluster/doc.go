// Package cluster tests embedded clusters through franz-go, in virtual time: links between two
// clusters, queues, transactions, and the client libraries of internal/client.
//
// The subjects share a package because each test binary with a whole broker takes seconds to link.
package cluster
