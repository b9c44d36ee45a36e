package console

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/base/synctest"
)

func startFor(t *testing.T, s *sessions, user string) (string, *visitor) {
	t.Helper()
	v := newVisitor("any name", user, nil)
	v.principal.Name = user
	id, err := s.start(t.Context(), v)
	if err != nil {
		t.Fatal(err)
	}
	return id, v
}

func TestSessionsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s sessions
		busy, _ := startFor(t, &s, "ann")
		_, idle := startFor(t, &s, "ann")
		const step = 50 * time.Minute
		for age := step; age < sessionAgeMax+step; age += step {
			time.Sleep(step)
			if lasts := s.use(busy) != nil; lasts != (age < sessionAgeMax) || idle.hasEnded() != (age > sessionIdleMax) {
				t.Fatalf("after %v: the busy session lasts: %t; the idle one has ended: %t", age, lasts, idle.hasEnded())
			}
		}
		if synctest.Wait(); len(s.byID) > 0 {
			t.Errorf("%d sessions are still in memory", len(s.byID))
		}
	})
}

func TestSessionsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s sessions
		oldest, _ := startFor(t, &s, "ann")
		_, idlest := startFor(t, &s, "ann")
		for range userSessionsMax - 1 {
			time.Sleep(time.Second)
			s.use(oldest)
			startFor(t, &s, "ann")
		}
		if s.use(oldest) == nil || !idlest.hasEnded() {
			t.Error("one session too many has not ended the idlest")
		}
		for i := range sessionsMax - userSessionsMax {
			startFor(t, &s, strconv.Itoa(i))
		}
		bob := newVisitor("bob", "bob", nil)
		bob.principal.Name = "bob"
		if _, err := s.start(t.Context(), bob); !budget.IsBusy(err) {
			t.Errorf("a session above the limit: %v", err)
		}
		bob.principal.IsAdmin = func(context.Context) bool { return true }
		if _, err := s.start(t.Context(), bob); err != nil {
			t.Errorf("an administrator's session above the limit: %v", err)
		}
	})
}

func TestSessionCookie(t *testing.T) {
	c := offline(t, Config{})
	for _, test := range []struct {
		url, header, name string
		secure            bool
	}{
		{"http://localhost:8080", "Origin: http://localhost:8080", "moldau_session_8080", false},
		{"http://[::1]:8081", "X-Forwarded-Proto: http", "moldau_session_8081", false},
		{"https://localhost:8443", "Accept: */*", "__Host-moldau_session_8443", true},
		{"http://console.example", "X-Forwarded-Proto: https, http", "__Host-moldau_session", true},
		{"http://console.example", `Forwarded: for=192.0.2.1;proto="https"`, "__Host-moldau_session", true},
		{"http://console.example", "Origin: https://console.example", "moldau_session", true},
	} {
		w := httptest.NewRecorder()
		c.setCookie(w, request("POST "+test.url+sessionPath, test.header), sessionCookie, "id")
		got, err := http.ParseSetCookie(w.Header().Get("Set-Cookie"))
		if err != nil || got.Name != test.name || got.Secure != test.secure || !got.HttpOnly || got.SameSite != http.SameSiteStrictMode {
			t.Errorf("%s with %s: %v, %v", test.url, test.header, got, err)
		}
	}
}
