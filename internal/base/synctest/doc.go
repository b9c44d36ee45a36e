// Package synctest is testing/synctest, made to work under the race detector.
//
// There, the timers of a bubble share one record of who called whom. Go lets
// two threads write it at once where timers end at the same moment, and the
// process dies of it (golang/go#78156, as of Go 1.26). So Go has one processor
// while a bubble is open (ADR 0028).
//
// Goroutines: none. Locks: bubbles.mu, a leaf. Files: none.
package synctest
