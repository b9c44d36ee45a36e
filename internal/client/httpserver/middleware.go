package httpserver

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"runtime/debug"
	"slices"
	"strings"
)

// withDefaults limits the size of request bodies, and keeps browsers from treating a response that
// quotes a user's text as a page.
func withDefaults(h http.Handler) http.Handler {
	limited := http.MaxBytesHandler(h, BodyBytesMax)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Content-Type-Options", "nosniff")
		if r.ContentLength > BodyBytesMax {
			WriteError(w, http.StatusRequestEntityTooLarge, fmt.Sprintf("the request body has %d bytes; the limit is %d", r.ContentLength, BodyBytesMax))
			return
		}
		limited.ServeHTTP(w, r)
	})
}

// logPanics logs a handler's panic as an error, which net/http would log at the level of a failed
// handshake, and aborts the response.
func logPanics(h http.Handler, logger *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			cause := recover()
			if cause == nil {
				return
			}
			if cause != http.ErrAbortHandler {
				logger.Error("HTTP handler panicked", "method", r.Method, "path", r.URL.Path, "panic", cause, "stack", string(debug.Stack()))
			}
			panic(http.ErrAbortHandler)
		}()
		h.ServeHTTP(w, r)
	})
}

// SameSite rejects what a web page of another site can make a browser send to h:
//   - cross-origin requests with a method that changes state;
//   - requests that arrive on loopback under a foreign host name, which is how DNS rebinding makes
//     a page look like the same origin. IP addresses, localhost and hosts are not foreign.
//
// hostsSetting is the name of the setting that hosts came from, for the error message.
func SameSite(h http.Handler, hosts []string, hostsSetting string) http.Handler {
	origins := http.NewCrossOriginProtection()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case origins.Check(r) != nil:
			WriteError(w, http.StatusForbidden, "cross-site requests are not allowed")
		case onLoopback(r) && !KnownHost(r.Host, hosts):
			WriteError(w, http.StatusForbidden, fmt.Sprintf("host name %q is not allowed; use localhost, or add the name to %s", r.Host, hostsSetting))
		default:
			h.ServeHTTP(w, r)
		}
	})
}

func onLoopback(r *http.Request) bool {
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return ok && local.IP.IsLoopback()
}

// KnownHost reports whether a Host header names an IP address, localhost or one of hosts.
func KnownHost(hostPort string, hosts []string) bool {
	host, _, err := net.SplitHostPort(hostPort)
	if err != nil {
		host = strings.Trim(hostPort, "[]")
	}
	if _, err := netip.ParseAddr(host); err == nil || strings.EqualFold(host, "localhost") {
		return true
	}
	return slices.ContainsFunc(hosts, func(h string) bool { return strings.EqualFold(h, host) })
}
