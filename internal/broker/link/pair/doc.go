// Package pair is the two clusters of one link (ADR 0068), as the parts of the link see them: a client
// for each, what the source says about its topics, and the changes of this cluster's metadata.
//
// A Pair is safe for concurrent use. It has no goroutines besides those of its clients, and no locks.
package pair
