//go:build !linux

package nodecmd

import "time"

func leaseClock() time.Time { return time.Now() }
