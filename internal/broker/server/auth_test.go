package server

import (
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/security/auth"
)

const (
	keyHandshake    = 17
	keyAuthenticate = 36
	testSession     = time.Hour
	testDelay       = time.Second
	aliceToken      = "\x00alice\x00hunter2"
)

// saslHandler responds to other requests with the principal's name. Produce waits for held.
type saslHandler struct {
	testHandler
	held chan *Exchange
}

func (h *saslHandler) Policy(key, version int16, node bool) (Policy, bool) {
	if key == keyHandshake || key == keyAuthenticate {
		return Policy{FrameBytesMax: otherRequestBytesMax}, version == 0 || version == 1
	}
	return h.testHandler.Policy(key, version, node)
}

func (h *saslHandler) Serve(x *Exchange) {
	handshake, authenticate := kmsg.SASLHandshakeRequest{Version: x.Version}, kmsg.SASLAuthenticateRequest{Version: x.Version}
	switch {
	case x.Key == keyHandshake && handshake.ReadFrom(x.Body) == nil:
		x.Reply(x.Conn.SASLHandshake(&handshake))
	case x.Key == keyAuthenticate && authenticate.ReadFrom(x.Body) == nil:
		resp := x.Conn.SASLAuthenticate(&authenticate)
		resp.Version = x.Version
		x.Reply(resp)
	case x.Key == keyProduce:
		x.Defer()
		h.held <- x
	default:
		x.ReplyBody(append(x.Buffer(), x.Conn.Identity().Principal.Name...), nil)
	}
}

// saslClient is one connection to a server of its own.
type saslClient struct {
	*harness
	net.Conn
	held     chan *Exchange
	outcomes chan LoginOutcome
}

// withSASL runs f in a bubble.
func withSASL(t *testing.T, f func(*testing.T, *saslClient)) {
	synctest.Test(t, func(t *testing.T) {
		c := &saslClient{held: make(chan *Exchange, waitingRequestsMax), outcomes: make(chan LoginOutcome, 10)}
		l := &auth.Listener{Config: auth.Config{
			Mechanisms: []string{auth.Plain, auth.OAuthBearer}, SessionMax: map[string]time.Duration{auth.Plain: testSession}, FailureDelay: testDelay,
			Plain: auth.PlainConfig{Users: map[string]auth.Digest{"alice": auth.DigestOf("hunter2"), "bob": auth.DigestOf("hunter2")}},
		}}
		config := DefaultConfig()
		config.IdleMax = 0
		c.harness = startWith(t, config, Deps{
			Handler: &saslHandler{held: c.held}, SASL: map[string]*auth.Listener{"MEM": l}, Login: func(l Login) { c.outcomes <- l.Outcome },
		}, slog.LevelInfo)
		listener := newMemListener()
		go c.srv.Serve(listener, "MEM")
		c.Conn = listener.dial()
		c.SetDeadline(time.Now().Add(3 * testSession)) // a connection that stays open fails the test
		defer c.stop()
		defer c.Close()
		f(t, c)
	})
}

func saslFrame(req kmsg.Request) []byte {
	return request(req.Key(), req.GetVersion(), 1, string(req.AppendTo(nil)))
}

func handshakeFrame(version int16, mechanism string) []byte {
	return saslFrame(&kmsg.SASLHandshakeRequest{Version: version, Mechanism: mechanism})
}

func tokenFrame(token string) []byte {
	return saslFrame(&kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte(token)})
}

func rawToken(token string) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(token))), token...)
}

func (c *saslClient) send(frames ...[]byte) { go c.Write(slices.Concat(frames...)) }

func (c *saslClient) receive(resp kmsg.Response) {
	c.t.Helper()
	resp.SetVersion(1)
	if _, body, err := readResponse(c); err != nil || resp.ReadFrom(body) != nil {
		c.t.Fatalf("no response to %s: %v", kmsg.NameForKey(resp.Key()), err)
	}
}

func (c *saslClient) logIn(mechanism, token string) (resp kmsg.SASLAuthenticateResponse) {
	c.t.Helper()
	c.send(handshakeFrame(1, mechanism), tokenFrame(token))
	c.receive(new(kmsg.SASLHandshakeResponse))
	c.receive(&resp)
	return resp
}

func (c *saslClient) wantPrincipal(name string) {
	c.t.Helper()
	c.send(request(keyMetadata, 1, 7, ""))
	wantAnswer(c.t, c, 7, name)
}

// wantRejected expects the end of the connection, one log line, and these outcomes.
func (c *saslClient) wantRejected(cause string, want ...LoginOutcome) {
	c.t.Helper()
	if rest, err := io.ReadAll(c); len(rest) > 0 || err != nil {
		c.t.Errorf("the client got %q, %v", rest, err)
	}
	synctest.Wait()
	lines := c.log.lines()
	if len(lines) != 1 || !strings.Contains(lines[0], `"authentication failed" peer=`) || !strings.Contains(lines[0], cause) || strings.Contains(lines[0], "hunter") {
		c.t.Errorf("want one line with %q, got %q", cause, lines)
	}
	var got []LoginOutcome
	for len(c.outcomes) > 0 {
		got = append(got, <-c.outcomes)
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("outcomes %q, want %q", got, want)
	}
}

func TestSASLRejections(t *testing.T) {
	plain, after := handshakeFrame(1, auth.Plain), request(keyMetadata, 1, 7, "")
	for cause, c := range map[string]struct {
		frames [][]byte
		codes  []int16 // of the responses
	}{
		"Metadata request before authentication": {},
		"Produce request before authentication":  {[][]byte{plain, request(keyProduce, 3, 1, "")}, []int16{0}},
		"is not one of PLAIN, OAUTHBEARER":       {[][]byte{handshakeFrame(1, "GSSAPI"), tokenFrame(aliceToken)}, []int16{33}},
		"before SaslHandshake":                   {[][]byte{tokenFrame(aliceToken)}, []int16{34}},
		"a second SaslHandshake":                 {[][]byte{plain, plain}, []int16{0, 34}},
		"user=alice cause=\"wrong password":      {[][]byte{plain, tokenFrame("\x00alice\x00hunter3"), tokenFrame(aliceToken)}, []int16{0, 58}},
		"not a signed JWT":                       {[][]byte{handshakeFrame(1, auth.OAuthBearer), tokenFrame("n,,\x01auth=Bearer hunter2\x01\x01"), tokenFrame("\x01")}, []int16{0, 0, 58}},
		"the limit is 65536":                     {[][]byte{plain, tokenFrame(strings.Repeat("x", 64<<10))[:100]}, []int16{0}},
		"unknown user":                           {[][]byte{handshakeFrame(0, auth.Plain), rawToken("\x00eve\x00hunter2")}, []int16{0}},
		"a frame of 2147483647 bytes":            {[][]byte{handshakeFrame(0, auth.Plain), {0x7f, 0xff, 0xff, 0xff}}, []int16{0}},
	} {
		withSASL(t, func(t *testing.T, client *saslClient) {
			began := time.Now()
			client.send(append(c.frames, after)...)
			for _, code := range c.codes {
				if _, body, err := readResponse(client); err != nil || int16(binary.BigEndian.Uint16(body)) != code {
					t.Fatalf("%s: response %q, %v; want code %d", cause, body, err, code)
				}
			}
			client.wantRejected(cause, LoginFailed)
			if took := time.Since(began); took != testDelay {
				t.Errorf("%s: rejected after %v", cause, took)
			}
		})
	}
}

func TestSASLDeadline(t *testing.T) {
	withSASL(t, func(t *testing.T, c *saslClient) {
		for range 2 { // traffic does not extend it
			time.Sleep(loginTimeout / 3)
			c.send(request(18, 0, 7, ""))
			wantAnswer(t, c, 7, "ANONYMOUS")
		}
		began := time.Now()
		c.wantRejected("did not log in within 30s")
		if took := time.Since(began); took != loginTimeout/3 {
			t.Errorf("closed after %v more", took)
		}
	})
	withSASL(t, func(_ *testing.T, c *saslClient) {
		c.logIn(auth.Plain, aliceToken)
		c.send(handshakeFrame(1, auth.Plain))
		c.receive(new(kmsg.SASLHandshakeResponse))
		c.wantRejected("did not log in within 30s", LoginSucceeded)
	})
}

func TestSASLRawTokens(t *testing.T) {
	withSASL(t, func(t *testing.T, c *saslClient) {
		c.send(handshakeFrame(0, auth.Plain), rawToken(aliceToken))
		c.receive(new(kmsg.SASLHandshakeResponse))
		var length uint32
		if err := binary.Read(c, binary.BigEndian, &length); err != nil || length != 0 {
			t.Fatalf("a token of %d bytes, %v", length, err)
		}
		c.wantPrincipal("alice")
	})
}

func TestSASLSessionExpires(t *testing.T) {
	withSASL(t, func(t *testing.T, c *saslClient) {
		if resp := c.logIn(auth.Plain, aliceToken); resp.SessionLifetimeMillis != testSession.Milliseconds() {
			t.Fatalf("%+v", resp)
		}
		time.Sleep(testSession - 1)
		c.wantPrincipal("alice")
		time.Sleep(time.Nanosecond)
		c.send(request(keyMetadata, 1, 7, ""))
		c.wantRejected("the session has expired", LoginSucceeded, LoginExpired)
	})
}

func TestReauthenticationBehindPipelinedProduces(t *testing.T) {
	withSASL(t, func(t *testing.T, c *saslClient) {
		c.logIn(auth.Plain, aliceToken)
		time.Sleep(testSession - time.Second)
		c.send(request(keyProduce, 3, 11, ""), request(keyProduce, 3, 12, ""), handshakeFrame(1, auth.Plain), tokenFrame(aliceToken))
		first, second := <-c.held, <-c.held
		time.Sleep(2 * loginTimeout) // the session ends meanwhile, and the deadline has not begun
		second.ReplyBody(second.Buffer(), nil)
		first.ReplyBody(first.Buffer(), nil)
		wantAnswer(t, c, 11, "")
		wantAnswer(t, c, 12, "")
		c.receive(new(kmsg.SASLHandshakeResponse))
		c.receive(new(kmsg.SASLAuthenticateResponse))
		time.Sleep(testSession - 1)
		c.wantPrincipal("alice")
		if <-c.outcomes != LoginSucceeded || <-c.outcomes != LoginRenewed {
			t.Error("the renewal was not reported")
		}
	})
}

func TestReauthenticationCannotChangeTheSession(t *testing.T) {
	for _, c := range []struct{ mechanism, token, cause, message string }{
		{auth.Plain, "\x00bob\x00hunter2", "the user changed", "Cannot change principals during re-authentication from User.alice: User.bob"},
		{auth.Plain, "\x00alice\x00hunter3", "wrong password", "Invalid username or password"},
		{auth.OAuthBearer, aliceToken, "not supported for re-authentication", "of mechanism 'PLAIN'"},
	} {
		withSASL(t, func(t *testing.T, client *saslClient) {
			client.logIn(auth.Plain, aliceToken)
			if resp := client.logIn(c.mechanism, c.token); resp.ErrorCode != kerr.SaslAuthenticationFailed.Code || !strings.Contains(*resp.ErrorMessage, c.message) {
				t.Errorf("%s: %+v", c.cause, resp)
			}
			client.wantRejected(c.cause, LoginSucceeded, LoginFailed)
		})
	}
}

// Without the password, no bytes get a request past the login, and no memory stays taken.
func FuzzBeforeLogin(f *testing.F) {
	produce := request(keyProduce, 3, 1, "")
	f.Add(slices.Concat(handshakeFrame(1, auth.Plain), tokenFrame("\x00alice\x00x"), produce))
	f.Add(slices.Concat(handshakeFrame(0, auth.OAuthBearer), rawToken("n,,\x01auth=Bearer x\x01\x01"), rawToken("\x01"), produce))
	f.Fuzz(func(t *testing.T, input []byte) {
		if strings.Contains(string(input), "hunter2") || strings.Count(string(input), ".") > 1 { // a JWT needs keys
			return
		}
		withSASL(t, func(t *testing.T, c *saslClient) {
			c.send(input)
			_, _ = io.Copy(io.Discard, c) // until the server closes
			if len(c.held) > 0 {
				t.Fatal("a Produce was served")
			}
		})
	})
}
