package console

import (
	"net"
	"net/http"
	"strings"
	"time"
)

// A cookieKind is one of the console's two cookies.
type cookieKind struct {
	name     string
	sameSite http.SameSite
	lifetime time.Duration // 0 is until the browser closes
}

var (
	// sessionCookie can be strict: the page needs no login, and its own requests are same-site.
	sessionCookie = cookieKind{"moldau_session", http.SameSiteStrictMode, 0}
	// oidcCookie must come back with the identity provider's redirect.
	oidcCookie = cookieKind{"moldau_oidc", http.SameSiteLaxMode, 10 * time.Minute}
)

// usesHTTPS reports whether the browser does. A client that lies about it only loses its own cookie.
func (c *Console) usesHTTPS(r *http.Request) bool {
	first := func(header string) string {
		value, _, _ := strings.Cut(strings.ToLower(r.Header.Get(header)), ",")
		return strings.ReplaceAll(strings.TrimSpace(value), `"`, "")
	}
	return r.TLS != nil || first("X-Forwarded-Proto") == "https" || strings.Contains(first("Forwarded"), "proto=https") ||
		strings.HasPrefix(c.cfg.OIDC.RedirectURL, "https://"+r.Host+"/")
}

// cookieName includes the port, because a browser shares cookies between all ports of a host. The
// prefix keeps plain HTTP and other hosts of the domain from setting the cookie.
func (c *Console) cookieName(r *http.Request, kind cookieKind) string {
	name := kind.name
	if _, port, _ := net.SplitHostPort(r.Host); port != "" {
		name += "_" + port
	}
	if c.cfg.Name != "" {
		name += "." + c.cfg.Name
	}
	if c.usesHTTPS(r) {
		name = "__Host-" + name
	}
	return name
}

// cookie returns the value of a cookie, or "".
func (c *Console) cookie(r *http.Request, kind cookieKind) string {
	cookie, err := r.Cookie(c.cookieName(r, kind))
	if err != nil {
		return ""
	}
	return cookie.Value
}

// setCookie deletes the cookie if value is "".
func (c *Console) setCookie(w http.ResponseWriter, r *http.Request, kind cookieKind, value string) {
	cookie := &http.Cookie{
		Name: c.cookieName(r, kind), Value: value, Path: "/", MaxAge: int(kind.lifetime.Seconds()), HttpOnly: true, SameSite: kind.sameSite,
		// The login form's Origin gives away a TLS proxy that does not announce itself.
		Secure: c.usesHTTPS(r) || strings.HasPrefix(r.Header.Get("Origin"), "https://"),
	}
	if value == "" {
		cookie.MaxAge = -1
	}
	http.SetCookie(w, cookie)
}
