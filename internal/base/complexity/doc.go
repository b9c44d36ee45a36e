// Package complexity lets a test check that an operation's work grows in proportion to its input.
//
// Work is the CPU time of the calling thread, which does not include waiting for a busy machine. It
// is compared only with other work of the same code, so neither the machine's speed nor the race
// detector changes the result.
//
// Goroutines, locks, files: none.
package complexity
