package server

import (
	"io"
	"log/slog"
	"net/netip"
	"testing"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/security/auth"
)

func TestFullServerLetsInAnotherUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 3
		users := map[string]auth.Digest{"alice": auth.DigestOf("hunter2"), "bob": auth.DigestOf("hunter2")}
		h := startWith(t, DefaultConfig(), Deps{
			Handler:        &saslHandler{},
			SASL:           map[string]*auth.Listener{"MEM": {Config: auth.Config{Mechanisms: []string{auth.Plain}, Plain: auth.PlainConfig{Users: users}}}},
			ConnectionsMax: func(netip.Addr) ConnectionsMax { return ConnectionsMax{All: limit, PerIP: 1000} },
		}, slog.LevelInfo)
		defer h.stop()
		listener := newMemListener()
		go h.srv.Serve(listener, "MEM")
		logIn := func(user string) *saslClient {
			c := &saslClient{harness: h, Conn: listener.dial()}
			go func() { _, _ = io.Copy(io.Discard, c) }()
			c.send(handshakeFrame(1, auth.Plain), tokenFrame("\x00"+user+"\x00hunter2"))
			synctest.Wait()
			return c
		}
		want := func(when string, alice, bob int) {
			t.Helper()
			synctest.Wait()
			got := map[string]int{}
			for identity, n := range h.srv.Connections() {
				got[identity.Principal.Name] += n
			}
			if got["alice"] != alice || got["bob"] != bob || got["ANONYMOUS"] > guestsMax {
				t.Errorf("%s: %v, want %d of alice and %d of bob", when, got, alice, bob)
			}
		}
		for range limit + 2 {
			defer logIn("alice").Close()
		}
		for range 2 * guestsMax {
			defer listener.dial().Close()
		}
		want("alice has asked for too many", limit, 0)
		defer logIn("bob").Close()
		want("bob has come", limit-1, 1)
		defer logIn("bob").Close()
		want("bob has his share", limit-1, 1)
	})
}
