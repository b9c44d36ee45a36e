// Package devbucket sets up tiered storage for a cluster on one machine, as moldau dev and package
// embedded run it. It owns the bucket's place in their data directory, and the short intervals.
//
// The package has no goroutines and no locks.
package devbucket
