// Package owner keeps two clusters from writing one bucket, and removes the objects of deleted
// topics (ADR 0065).
//
// A bucket is the cluster's if its newest owner object has the id that the metadata has. Every broker
// looks at that regularly. A claim writes the object and then commits it, so that the bucket decides
// between rivals. A renewal commits and then writes, so that a crash in between leaves a state that
// the metadata recognizes. Copies of a cluster begin with the same id, and the first renewal fences
// all but one of them. A process leaves that renewal to a cluster that is already running, and deletes
// nothing until it has seen one. See probationRenewals for copies that start at about the same time.
//
// An [Owner] has two goroutines: one looks and renews, and the janitor deletes and surveys.
// Owner.turn is held for a whole look or claim, with its requests. Owner.mu guards the outcome and is
// a leaf, so [Owner.Check] and [Owner.MayDeleteLocal] never block.
package owner
