// Package proxy forwards TCP connections over a line that a test can delay and break.
//
// Goroutines: one that accepts, and four for each connection. It has no locks.
package proxy
