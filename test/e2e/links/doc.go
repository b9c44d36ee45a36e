// Package links tests cluster links between two embedded clusters, through the protocol alone.
package links
