package console

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/client/httpserver"
)

const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; font-src 'self'; " +
	"img-src 'self' data:; frame-ancestors 'none'; base-uri 'none'; form-action 'self'"

func setSecurityHeaders(h http.Header) {
	h.Set("Content-Security-Policy", contentSecurityPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	// With no-referrer, browsers would also blank the Origin of some of the page's own requests.
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
}

// guard returns why a request is rejected, or "". It stops the two ways in which another site can use
// a visitor's browser: by sending requests here, and by pointing its own name at this address.
func (c *Console) guard(r *http.Request) string {
	switch {
	case !httpserver.KnownHost(r.Host, c.hosts):
		return fmt.Sprintf("host name %.300q is not allowed; use an IP address or localhost, or add the name to %s", r.Host, c.cfg.NameOf(settings.ConsoleAllowedHosts))
	case crossOrigin(r) && !followsLink(r):
		return "cross-site requests are not allowed"
	}
	return ""
}

// crossOrigin reports whether a page of another origin, if only by its port, caused the request.
//
// Browsers send Sec-Fetch-Site only over HTTPS and to loopback. Elsewhere, a request that can change
// something or be read by its page has an Origin. A GET with neither that nor a Referer looks like
// curl's; Cross-Origin-Resource-Policy keeps its response from the page.
func crossOrigin(r *http.Request) bool {
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" {
		return site != "same-origin" && site != "none"
	}
	from := cmp.Or(r.Header.Get("Origin"), r.Referer())
	if from == "" {
		return false
	}
	u, err := url.Parse(from)
	return err != nil || !strings.EqualFold(u.Host, r.Host)
}

// followsLink reports whether a request opens the page, or a step of the OIDC login, in a window.
func followsLink(r *http.Request) bool {
	if r.Method != http.MethodGet || within(r.URL.Path, "/api") {
		return false
	}
	if r.Header.Get("Sec-Fetch-Site") == "" {
		return r.Header.Get("Origin") == "" && acceptsHTML(r)
	}
	return r.Header.Get("Sec-Fetch-Mode") == "navigate" && r.Header.Get("Sec-Fetch-Dest") == "document"
}

// fromBrowser reports whether a Basic challenge would open a password dialog.
func fromBrowser(r *http.Request) bool {
	return r.Header.Get("Sec-Fetch-Site") != "" || strings.HasPrefix(r.UserAgent(), "Mozilla/")
}
