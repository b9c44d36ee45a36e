// Package apply makes a cluster match files, and writes such files from a cluster. It is a client
// of any Kafka cluster, and keeps no state of its own: every run compares the files with what the
// cluster has now, so the next run completes one that was cut short.
//
// A run has five phases, and only the last changes anything:
//
//	Load          files to typed resources that know their file and line
//	Kind.Read     the live state of each section, in few requests
//	State.Plan    steps, refusals and warnings, without I/O
//	Plan.Check    validate-only requests
//	Plan.Execute  the steps, by Stage
//
// This package knows no kind of resource. The packages below it define them, and package manifest
// has the syntax of the files. Everything here runs on the caller's goroutine.
package apply
