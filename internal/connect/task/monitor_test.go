package task

import (
	"slices"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
)

func TestNoticesDoNotHideEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMonitor(func() {})
		expect := func(want ...string) {
			t.Helper()
			var got []string
			for _, n := range m.Status().Unassigned().Progress.Notices() {
				got = append(got, n.Text)
			}
			if !slices.Equal(got, want) {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
		m.notice("loss", 0)
		time.Sleep(time.Hour)
		for range noticesMax {
			m.notice("harmless", 0)
		}
		expect("harmless", "loss")
		time.Sleep(noticeTime)
		expect("harmless")
	})
}
