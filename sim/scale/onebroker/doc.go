// Package onebroker measures one whole broker in a cluster of up to 200, in virtual time.
//
// The broker is the real one, with its disk and network in memory. It follows a real metadata log,
// whose entries the test writes. Stand-ins play the other brokers: they fetch from it, and respond
// to its fetches and to its requests for offsets. The broker has the same number of replicas in
// clusters of every size, so whatever grows with the size is work for the partitions of others.
//
// CPU time is that of the process, and so includes the stand-ins and the client.
package onebroker
