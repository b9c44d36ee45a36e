package s3store

import (
	"context"
	"net/http"
	"testing"
	"time"
)

func failFor(server *server, d time.Duration, status int, code string) {
	end := time.Now().Add(d)
	server.intercept = func(w http.ResponseWriter, _ *http.Request) bool {
		return time.Now().Before(end) && reject(w, status, code)
	}
}

func TestPatientStoreOutlastsAMinuteOfTrouble(t *testing.T) {
	for _, c := range []struct {
		name    string
		reached bool
		lasts   time.Duration
		status  int
		code    string
		passes  bool
	}{
		{name: "throttled from the start", lasts: time.Minute, status: 503, code: "SlowDown", passes: true},
		{name: "an outage later", reached: true, lasts: time.Minute, status: 502, code: "BadGateway", passes: true},
		{name: "an endpoint that has never worked", lasts: 5 * time.Second, status: 502, code: "BadGateway"},
		{name: "a wrong key", reached: true, lasts: 5 * time.Second, status: 403, code: "InvalidAccessKeyId"},
		{name: "throttled for good", lasts: time.Hour, status: 503, code: "SlowDown"},
	} {
		bubble(t, func(t *testing.T, ctx context.Context, server *server, s *Store) {
			s.retry.patient = true
			read := func() error { return s.GetRange(ctx, "k", 0, make([]byte, 1)) }
			if c.reached {
				expect(t, read(), nil)
			}
			failFor(server, c.lasts, c.status, c.code)
			if err := read(); (err == nil) != c.passes {
				t.Errorf("%s: %v", c.name, err)
			}
		})
	}
}

func TestCreateGetsTimeForItsSize(t *testing.T) {
	bubble(t, func(t *testing.T, ctx context.Context, server *server, s *Store) {
		const bytesPerSecond = 300 << 10
		server.intercept = func(w http.ResponseWriter, r *http.Request) bool {
			select {
			case <-time.After(time.Duration(r.ContentLength) * time.Second / bytesPerSecond):
				return false
			case <-r.Context().Done():
				return true
			}
		}
		expect(t, s.Create(ctx, "large", make([]byte, 6<<20)), nil)
	})
}
