package console

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/console/api"
	"github.com/moldau/moldau/internal/console/mask"
	"github.com/moldau/moldau/internal/security/clientsec"
)

// Config configures a Console.
type Config struct {
	settings.ConsoleOptions
	// Name is that of the cluster in a Fleet, and else "". It must need no escaping in a URL or a cookie.
	Name string
	// MaskingFile, if set, has the masking rules.
	MaskingFile  string
	RegistryURLs []string
	// RegistryCAFile, if set, has further authorities for the registry's and Connect's certificates.
	RegistryCAFile string
	// OwnHosts are allowed as AllowedHosts are.
	OwnHosts []string
	// NameOf returns what the operator calls a console.* setting, for messages. Nil means that name.
	NameOf  func(setting string) string
	Version string
	Logger  *slog.Logger
	// RecheckInterval is how long the brokers' acceptance of a visitor's credentials is relied on. The
	// default is ten seconds.
	RecheckInterval time.Duration

	Cluster Cluster
}

// A Cluster says how the console reaches the brokers.
type Cluster struct {
	// Brokers returns the bootstrap addresses, at least one. They may change.
	Brokers func() []string
	Dial    clientsec.DialFunc // nil dials with package net
	// TLS may be nil unless UseTLS is set. The HTTP services may have certificates that it trusts, and
	// never see its client certificate.
	TLS    TLSFunc
	UseTLS bool

	// Login makes visitors log in by SASL. A password is tried with each of PasswordMechanisms.
	Login              bool
	PasswordMechanisms []string
	// UserClaim is the claim of a token that the brokers take the user from, or "" if that is unknown.
	UserClaim string
	// Shared is the SASL login, without TLS, of all visitors if Login is not set. Nil means none.
	Shared *clientsec.Security
}

// A Console is the handler of the page and the API. It is safe for concurrent use.
type Console struct {
	cfg      Config
	hosts    []string
	fleet    []string    // the names of all clusters, if this one has a name
	rules    *mask.Rules // nil without a rules file
	services *services
	auth     *httpserver.Authenticator // nil without a login
	oidc     *oidcLogin                // nil unless configured
	sessions sessions

	ctx    context.Context // ended by Close
	cancel context.CancelFunc
	work   sync.WaitGroup // requests, and the checks that they start

	mu  sync.Mutex // also orders the start of a request and Close
	api *api.API   // nil until it is needed
	// maskingCheckedAt is when the last check of the rules began, unless it has failed.
	maskingCheckedAt time.Time
}

// New returns a console. It does not connect.
func New(cfg Config) (*Console, error) {
	rules, err := loadRules(&cfg)
	if err != nil {
		return nil, err
	}
	return newConsole(cfg, nil, rules)
}

func newConsole(cfg Config, fleet []string, rules *mask.Rules) (c *Console, err error) {
	if cfg.NameOf == nil {
		cfg.NameOf = func(setting string) string { return setting }
	}
	if cfg.Cluster.Dial == nil {
		cfg.Cluster.Dial = sockets.Dial
	}
	cfg.Version = cmp.Or(cfg.Version, "unknown")
	cfg.RecheckInterval = cmp.Or(cfg.RecheckInterval, 10*time.Second)
	c = &Console{cfg: cfg, fleet: fleet, hosts: slices.Concat(cfg.AllowedHosts, cfg.OwnHosts)}
	if rules != nil {
		if c.rules, err = rules.In(cfg.Name, fleet); err != nil {
			return nil, err
		}
	}
	if c.services, err = newServices(&c.cfg); err != nil {
		return nil, err
	}
	if cfg.Cluster.Login {
		c.auth, err = httpserver.NewAuthenticator(httpserver.AuthConfig{
			Client: []kgo.Opt{kgo.Dialer(c.cfg.Cluster.dialBroker)}, Brokers: cfg.Cluster.Brokers,
			Mechanisms: cfg.Cluster.PasswordMechanisms, Logger: cfg.Logger,
		})
		if err != nil {
			return nil, err
		}
		if cfg.OIDC.IssuerURL != "" {
			c.oidc = newOIDCLogin(cfg.OIDC, &c.cfg.Cluster)
		}
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c, nil
}

// WarnIfExposed logs what a console on address lacks, if other machines can reach it.
func (c *Console) WarnIfExposed(address net.Addr, https bool) {
	switch tcp, ok := address.(*net.TCPAddr); {
	case ok && tcp.IP.IsLoopback():
	case c.auth == nil:
		c.cfg.Logger.Warn("the console has no login, so whoever reaches its port can use the cluster; "+
			"use a SASL listener, or bind the console to 127.0.0.1 (docs/use/console.md)", "address", address.String(), "read_only", c.cfg.ReadOnly)
	case !https:
		c.cfg.Logger.Warn("the console has no TLS, so passwords and records cross the network unencrypted; "+
			"give it a certificate, or let only a proxy with TLS reach its port (docs/use/console.md)", "address", address.String())
	}
}

// admit sets the headers of every response, and responds itself to a request that the guard rejects.
func (c *Console) admit(w http.ResponseWriter, r *http.Request) bool {
	setSecurityHeaders(w.Header())
	problem := c.guard(r)
	if problem != "" {
		httpserver.WriteError(w, http.StatusForbidden, problem)
	}
	return problem == ""
}

func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !c.admit(w, r) {
		return
	}
	switch path := r.URL.Path; {
	case within(path, "/api"):
		c.serveWork(w, r, c.serveAPI)
	case path == oidcLoginPath && c.oidc != nil && r.Method == http.MethodGet:
		c.serveWork(w, r, c.startOIDC)
	case path == oidcCallbackPath && c.oidc != nil && r.Method == http.MethodGet:
		c.serveWork(w, r, c.finishOIDC)
	default:
		servePage(w, r, bundle)
	}
}

// within reports whether path is dir or below it.
func within(path, dir string) bool { return path == dir || strings.HasPrefix(path, dir+"/") }

// serveWork runs a handler that Close cancels and waits for.
func (c *Console) serveWork(w http.ResponseWriter, r *http.Request, handle http.HandlerFunc) {
	c.mu.Lock()
	stopping := c.ctx.Err() != nil
	if !stopping {
		c.work.Add(1)
		defer c.work.Done()
	}
	c.mu.Unlock()
	if stopping {
		httpserver.WriteError(w, http.StatusServiceUnavailable, "the console is stopping")
		return
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()
	handle(w, r.WithContext(ctx))
}

func (c *Console) serveAPI(w http.ResponseWriter, r *http.Request) {
	if path := r.URL.Path; path == sessionPath || path == api.Prefix+"/openapi.json" {
		c.API().ServeHTTP(w, withExchange(w, r))
		return
	}
	v, err := c.identify(r)
	if err != nil {
		refusal := httpserver.LoginError(w.Header(), err, !fromBrowser(r))
		httpserver.WriteError(w, refusal.Code, refusal.Message)
		return
	}
	if c.claimMaskingCheck() {
		c.work.Go(func() { c.checkMasking(c.ctx, v) })
	}
	ctx, stop := c.watch(v.context(r.Context()), v)
	defer stop()
	c.API().ServeHTTP(w, r.WithContext(api.WithCaller(ctx, c.caller(v))))
}

// API returns the routes below api.Prefix. It builds them at their first use,
// because describing its types takes memory.
func (c *Console) API() *api.API {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.api == nil {
		c.api = api.New(api.Config{
			Version: c.cfg.Version, ReadOnly: c.cfg.ReadOnly, RegistryURLs: c.cfg.RegistryURLs, ConnectURL: c.cfg.ConnectURL,
			Masking: c.rules, Base: c.base(),
		})
		c.sessionRoutes(c.api.Huma())
	}
	return c.api
}

func (c *Console) caller(v *visitor) *api.Caller {
	cluster := &c.cfg.Cluster
	return &api.Caller{
		Key: v.key, Name: v.name, Masking: c.policy(v),
		Kafka:     append(v.login.Options(), kgo.SeedBrokers(cluster.Brokers()...), kgo.Dialer(cluster.dialBroker)),
		Anonymous: c.services.as(new(clientsec.Security)), Transport: c.services.as(v.login),
	}
}

// Close cancels the remaining requests and waits for them, ends all sessions, and closes all
// connections. Stop the HTTP server first, or a client that does not read can hold it up.
func (c *Console) Close() {
	c.mu.Lock()
	c.cancel()
	c.mu.Unlock()
	c.work.Wait()
	if c.api != nil {
		c.api.Close()
	}
	c.services.transport.CloseIdleConnections()
}
