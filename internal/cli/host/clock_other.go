//go:build !linux

package host

import "time"

// LeaseClock returns the time by which a node judges its leases.
func LeaseClock() time.Time { return time.Now() }
