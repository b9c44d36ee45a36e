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
		var r Refusals
		for range 2 {
			told := 0
			for i := range 3 * refusalsMax {
				if !r.Told(strconv.Itoa(i % (2 * refusalsMax))) {
					told++
				}
			}
			if told != refusalsMax {
				t.Errorf("%d lines in a minute", told)
			}
			time.Sleep(refusalEvery)
		}
	})
}
