package console

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/console/api"
)

const sessionPath = api.Prefix + "/session"

// consoleSession is what the page needs to know before anything else.
type consoleSession struct {
	Version       string   `json:"version"`
	LoginRequired bool     `json:"login_required"`
	LoginMethods  []string `json:"login_methods" nullable:"false" enum:"password,oidc"`
	User          *string  `json:"user" doc:"Null before the login, and if there is none."`
	ReadOnly      bool     `json:"read_only"`
	Registry      bool     `json:"registry" doc:"Whether a schema registry is configured."`
	Connect       bool     `json:"connect" doc:"Whether Connect is configured."`
	Brokers       string   `json:"brokers,omitempty" doc:"The bootstrap addresses, separated by commas. Absent before the login."`
	RegistryURL   string   `json:"registry_url,omitempty" doc:"Of one instance. Absent before the login."`
	ConnectURL    string   `json:"connect_url,omitempty" doc:"Absent before the login."`

	Cluster  string   `json:"cluster,omitempty" doc:"The name of this cluster, in a console for several."`
	Clusters []string `json:"clusters,omitempty" doc:"The names of all. Each has its page and its API below /clusters/NAME."`
	Masking  bool     `json:"masking,omitempty" doc:"Whether the console has masking rules. Absent before the login."`
	Masked   bool     `json:"masked,omitempty" doc:"Whether any of them applies to this visitor."`
}

type consoleLogin struct {
	User     string `json:"user" minLength:"1" maxLength:"1024"`
	Password string `json:"password" minLength:"1" maxLength:"8192"`
}

type sessionResponse struct{ Body consoleSession }

// An exchange gives the session's routes the cookies and addresses that huma does not pass on.
type exchange struct {
	w http.ResponseWriter
	r *http.Request
}

type exchangeKey struct{}

func withExchange(w http.ResponseWriter, r *http.Request) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), exchangeKey{}, exchange{w, r}))
}

func exchangeOf(ctx context.Context) (http.ResponseWriter, *http.Request) {
	e := ctx.Value(exchangeKey{}).(exchange)
	return e.w, e.r
}

func (c *Console) sessionRoutes(routes huma.API) {
	operation := func(method, id, summary string) huma.Operation {
		return huma.Operation{Method: method, Path: sessionPath, OperationID: id, Tags: []string{"Session"}, Summary: summary, MaxBodyBytes: 64 << 10}
	}
	huma.Register(routes, operation(http.MethodGet, "getSession", "Describe the console and who is logged in"), c.getSession)
	huma.Register(routes, operation(http.MethodPost, "logIn", "Log in with a password, and get a session cookie"), c.logIn)
	huma.Register(routes, operation(http.MethodDelete, "logOut", "End the session"), c.logOut)
}

func (c *Console) getSession(ctx context.Context, _ *struct{}) (*sessionResponse, error) {
	_, r := exchangeOf(ctx)
	v, _ := c.identify(r) // whatever is wrong, nobody is logged in
	return c.describe(v), nil
}

// describe returns the session of v, which is nil before the login.
func (c *Console) describe(v *visitor) *sessionResponse {
	s := consoleSession{
		Version: c.cfg.Version, LoginRequired: c.auth != nil, LoginMethods: []string{},
		ReadOnly: c.cfg.ReadOnly, Registry: len(c.cfg.RegistryURLs) > 0, Connect: c.cfg.ConnectURL != "",
		Cluster: c.cfg.Name, Clusters: c.fleet,
	}
	if c.takesPasswords() {
		s.LoginMethods = append(s.LoginMethods, "password")
	}
	if c.oidc != nil {
		s.LoginMethods = append(s.LoginMethods, "oidc")
	}
	if v != nil {
		s.Masking, s.Masked = c.rules != nil, len(c.policy(v)) > 0
		if s.Brokers = strings.Join(c.cfg.Cluster.Brokers(), ","); v.name != "" {
			s.User = &v.name
		}
		if s.ConnectURL = c.cfg.ConnectURL; s.Registry { // neither URL can hold credentials
			s.RegistryURL = c.cfg.RegistryURLs[0]
		}
	}
	return &sessionResponse{s}
}

func (c *Console) takesPasswords() bool {
	return c.auth != nil && len(c.cfg.Cluster.PasswordMechanisms) > 0
}

func (c *Console) logIn(ctx context.Context, in *struct{ Body consoleLogin }) (*sessionResponse, error) {
	if !c.takesPasswords() {
		return nil, &httpserver.Error{Code: http.StatusConflict, Message: "this console has no login with a password"}
	}
	w, r := exchangeOf(ctx)
	caller, err := c.auth.LogIn(r, in.Body.User, in.Body.Password)
	if err != nil {
		refusal := httpserver.LoginError(w.Header(), err, false)
		if errors.Is(err, httpserver.ErrRejected) {
			refusal.Message = "wrong user name or password"
		}
		return nil, refusal
	}
	v := visitorOf(caller)
	if err := c.startSession(w, r, v); err != nil {
		return nil, &httpserver.Error{Code: http.StatusTooManyRequests, Message: err.Error()}
	}
	return c.describe(v), nil
}

func (c *Console) logOut(ctx context.Context, _ *struct{}) (*struct{}, error) {
	w, r := exchangeOf(ctx)
	c.endSession(r)
	c.setCookie(w, r, sessionCookie, "")
	return nil, nil
}

// startSession replaces the browser's session, if it has one.
func (c *Console) startSession(w http.ResponseWriter, r *http.Request, v *visitor) error {
	c.endSession(r)
	id, err := c.sessions.start(c.ctx, v)
	if err != nil {
		return err
	}
	c.setCookie(w, r, sessionCookie, id)
	c.cfg.Logger.Info("console login", "user", v.name, "address", r.RemoteAddr)
	return nil
}

func (c *Console) endSession(r *http.Request) {
	if v := c.sessions.use(c.cookie(r, sessionCookie)); v != nil {
		v.end()
	}
}
