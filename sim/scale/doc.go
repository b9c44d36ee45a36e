// Package scale measures what a cluster costs that is too large to run on one machine.
//
// It runs the real controller on the real quorum, with one voter, a disk in memory and virtual time.
// Its brokers have no logs: they register, send heartbeats and report in-sync replicas. Each event is
// checked for its result, and measured in CPU time of the process, so no disk or network is in a figure.
//
// The tests take tiny clusters. With -large (make suite NAME=sim-scale) they take several sizes and shapes, up to
// 200 brokers and a million partitions, and print a table in which growth shows.
//
// The heading of a column is BROKERS:TOPICSxPARTITIONS.
//
// Goroutines: those of the controller and the quorum, in a testing/synctest bubble. Locks, files: none.
package scale
