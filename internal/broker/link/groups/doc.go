// Package groups makes the committed offsets in a link's read-only topics follow those of the source (ADR 0068).
//
// A pass reads what some groups have here, then what they have on the source, and asks their coordinators for the
// changes (pass.go). The coordinators decide: they know which offsets a link has written, and refuse a change that
// a later reading has overtaken. So a pass keeps nothing, and any number may run at once. The link's coordinator
// runs one for all groups in each round (follower.go). Any broker runs one for the groups whose consumers are asking
// for their offsets (handover.go).
//
// Goroutines: one of a Follower, while consumers wait. Locks: handovers.mu, a leaf.
package groups
