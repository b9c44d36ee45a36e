// Package cluster has what the parts of the runtime share in talking to brokers: client options,
// the retry loop, the errors that no retry cures, and offset lookups.
package cluster
