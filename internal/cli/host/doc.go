// Package host has what a node takes from the machine and the process that it runs in: free ports,
// a clock for leases, the timer slack, a memory limit, and AWS's variables.
//
// It does not import the broker, so its tests do not link one.
package host
