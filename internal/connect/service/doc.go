// Package service runs a Connect worker behind its HTTP listeners, with metrics and probes: as a
// process of its own, or on demand inside `moldau dev`.
//
// A Service owns one goroutine, which opens and runs the worker, in addition to those of its HTTP servers.
package service
