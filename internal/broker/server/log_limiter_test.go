package server

import (
	"strconv"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
)

// However many reasons a client finds to be refused for, it does not fill the log.
func TestRefusalsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r LogLimiter
		for range 2 {
			told := 0
			for i := range 3 * logKeysMax {
				if !r.Suppress(strconv.Itoa(i % (2 * logKeysMax))) {
					told++
				}
			}
			if told != logKeysMax {
				t.Errorf("%d lines in a minute", told)
			}
			time.Sleep(logRepeatInterval)
		}
	})
}
