// Package aside describes the replicas that a broker has set aside instead of deleting them, and the
// messages with which clients list, restore and discard them. It has no state.
package aside
