package console

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/security/clientsec"
)

const (
	// clustersPath, followed by a name, is where a cluster of a fleet has its page and its API.
	clustersPath = "/clusters/"
	// stateSeparator follows the cluster's name in the state of an OIDC login, so that one redirect URL serves all.
	stateSeparator = "~"
)

// A Fleet serves a Console for each of several clusters. They share no session, client, cache or lock.
// Paths without a cluster belong to the first.
type Fleet []*Console

// NewFleet returns the consoles for configs with distinct names, or for a single one without a name.
// All get the masking rules of the first. It does not connect.
func NewFleet(configs []Config) (fleet Fleet, _ error) {
	rules, err := loadRules(&configs[0])
	if err != nil {
		return nil, err
	}
	var names []string
	for _, cfg := range configs {
		if cfg.Name != "" {
			names = append(names, cfg.Name)
		}
	}
	for _, cfg := range configs {
		if len(configs) > 1 {
			cfg.Cluster.Dial = fencedDialer(cfg, configs)
		}
		c, err := newConsole(cfg, names, rules)
		if err != nil {
			fleet.Close()
			return nil, err
		}
		fleet = append(fleet, c)
	}
	return fleet, nil
}

// fencedDialer refuses the bootstrap addresses of the other clusters. A broker that advertises
// localhost:9092 would otherwise send logins and changes to whichever cluster is there.
func fencedDialer(own Config, all []Config) clientsec.DialFunc {
	canonical := func(address string) string {
		if port, ok := strings.CutPrefix(strings.ToLower(address), "localhost:"); ok {
			return "127.0.0.1:" + port
		}
		return strings.ToLower(address)
	}
	owners := map[string]string{}
	for _, cfg := range append(slices.Clone(all), own) { // it may share an address
		for _, address := range cfg.Cluster.Brokers() {
			owners[canonical(address)] = cfg.Name
		}
	}
	dial := own.Cluster.Dial
	if dial == nil {
		dial = sockets.Dial
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if owner, known := owners[canonical(address)]; known && owner != own.Name {
			return nil, fmt.Errorf("cluster %s advertises %s, which belongs to cluster %s; correct its advertised.listeners", own.Name, address, owner)
		}
		return dial(ctx, network, address)
	}
}

// Close closes each console.
func (f Fleet) Close() {
	for _, c := range f {
		c.cancel() // so that none goes on while another is waited for
	}
	for _, c := range f {
		c.Close()
	}
}

func (f Fleet) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	first := f[0]
	if first.cfg.Name == "" {
		first.ServeHTTP(w, r)
		return
	}
	if fromPage(r) { // a browser, and a proxy for it, sends the same credentials to every path
		r = r.Clone(r.Context())
		r.Header.Del("Authorization")
	}
	switch path := r.URL.Path; {
	case strings.HasPrefix(path, clustersPath):
		name, _, _ := strings.Cut(strings.TrimPrefix(path, clustersPath), "/")
		f.serveCluster(w, r, name)
	case path == oidcCallbackPath:
		name, _, _ := strings.Cut(r.URL.Query().Get("state"), stateSeparator)
		c := f[max(0, slices.Index(first.fleet, name))] // the first rejects a state that is nobody's
		c.ServeHTTP(mountedWriter{ResponseWriter: w, base: c.base()}, r)
	case within(path, "/api"), within(path, "/assets"), within(path, "/auth"):
		first.ServeHTTP(w, r)
	case first.admit(w, r):
		redirect(w, first.base()+r.URL.RequestURI())
	}
}

// fromPage differs from fromBrowser in not counting PowerShell, which calls itself Mozilla. Over plain
// HTTP, only the Referer gives a page away.
func fromPage(r *http.Request) bool { return r.Header.Get("Sec-Fetch-Site") != "" || r.Referer() != "" }

func (f Fleet) serveCluster(w http.ResponseWriter, r *http.Request, name string) {
	i := slices.Index(f[0].fleet, name)
	switch {
	case i >= 0 && r.URL.Path != f[i].base():
		base := f[i].base()
		http.StripPrefix(base, f[i]).ServeHTTP(mountedWriter{ResponseWriter: w, base: base}, r)
	case !f[0].admit(w, r):
	case i >= 0:
		redirect(w, f[i].base()+"/")
	default:
		httpserver.WriteError(w, http.StatusNotFound, fmt.Sprintf("this console has no cluster %.100q; it has %s", name, strings.Join(f[0].fleet, ", ")))
	}
}

// base returns what precedes the console's paths in a browser.
func (c *Console) base() string {
	if c.cfg.Name == "" {
		return ""
	}
	return clustersPath + c.cfg.Name
}

// A mountedWriter keeps redirects within a cluster. That of an http.ServeMux, for a doubled slash, would
// take a request and its credentials to the first one.
type mountedWriter struct {
	http.ResponseWriter
	base string
}

func (w mountedWriter) WriteHeader(status int) {
	if to := w.Header().Get("Location"); strings.HasPrefix(to, "/") {
		w.Header().Set("Location", w.base+to)
	}
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap is for http.ResponseController.
func (w mountedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
