// Package pair is the two clusters of one link (ADR 0068), as the parts of the link see them: a client
// for each, what the source says about its topics, and the changes of this cluster's metadata.
//
// A Pair is safe for concurrent use. It has no locks. Goroutines: those of its clients, and one for each
// request about the source's topics, which may outlast its caller until the Pair is closed.
package pair
