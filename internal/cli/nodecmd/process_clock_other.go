//go:build !linux

package main

import "time"

func leaseClock() time.Time { return time.Now() }
