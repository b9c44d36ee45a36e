// Package monitorcmd implements moldau top and moldau doctor, which observe a whole cluster and
// change nothing. On a terminal, top reads keys on a goroutine of its own.
package monitorcmd
