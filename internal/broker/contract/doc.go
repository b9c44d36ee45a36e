// Package contract enforces a topic's schema contract on the batches that producers send: that keys
// or values carry the id of a schema of the topic's subject and, if asked, that they decode with it.
//
// A Checker remembers what the schema registry has said about each id, so a batch with known ids
// costs no request, and passes also while the registry is unreachable. Only a batch with a new id
// waits. Requests to the registry run on goroutines of their own, which end with Stop.
package contract
