// Package chanlock has a mutex for code that waits while it holds the lock.
//
// Virtual time stands still while a goroutine waits for a sync.Mutex, so a holder that waits for a
// timer would never go on. To wait for a channel lets the time pass.
//
// Goroutines: none. Locks: those of its users. Files: none.
package chanlock
