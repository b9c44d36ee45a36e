package httpserver

import (
	"fmt"
	"testing"
	"time"
)

func TestAttempts(t *testing.T) {
	var a attempts
	now, ann := time.Unix(1, 0), sourceOf("[2001:db8::1]:1", "ann")
	for range 2 * addressAttemptsMax {
		if !a.take(ann, now) {
			t.Fatal("logins that succeed are limited")
		}
		a.refund(ann)
	}
	for range userAttemptsMax {
		a.take(ann, now)
	}
	if a.take(sourceOf("[2001:db8::2]:2", "ann"), now) {
		t.Error("another address of the same network has attempts of its own")
	}
	if a.blocked(sourceOf("[2001:db8::1]:1", "bob"), now) || a.blocked(sourceOf("192.0.2.1:1", "ann"), now) {
		t.Error("another user or another address is blocked")
	}
	for i := range addressAttemptsMax {
		a.take(sourceOf("[2001:db8::1]:1", fmt.Sprint(i)), now)
	}
	if !a.blocked(sourceOf("[2001:db8::1]:1", ""), now) {
		t.Error("an address can try any number of users")
	}
	if a.blocked(ann, now.Add(attemptWindow)) {
		t.Error("the block outlasts its window")
	}
	for i := range 2 * countersMax {
		a.take(sourceOf(fmt.Sprintf("10.0.%d.%d:1", i>>8, i&255), "ann"), now)
	}
	if len(a.counts) > countersMax+2 {
		t.Errorf("there are %d counters", len(a.counts))
	}
}
