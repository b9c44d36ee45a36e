// Package sockets opens the TCP connections and listeners that no caller has injected.
//
// In a program it does what package net does. A test binary can call Simulate, so that whole
// brokers, workers and commands run on a network in memory, in virtual time (ADR 0086).
//
// Goroutines: none. Locks: none. Files: none.
package sockets
