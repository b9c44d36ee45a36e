package remote

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/security/clientsec"
)

const (
	// restTimeout is above the time that a worker gives a connector to validate its config.
	restTimeout     = 40 * time.Second
	restResponseMax = 256 << 20
)

// A Service is a kind of HTTP server that belongs to a cluster.
type Service struct {
	Noun        string // what messages call one server
	ContextFlag string // the flag of ctx add that sets its URL

	starter   string               // the command that starts one
	flag, env string               // the flag and the variable that set its URL
	port      int                  // its port in moldau dev
	ofContext func(Context) string // returns its URL in a context
}

// REST connects a command to a Service over HTTP. Like Brokers, it resolves the URL and the
// credentials at first use, from flags, environment variables and contexts. Credentials are sent
// only after the server has asked for them. A REST is not safe for concurrent use.
type REST struct {
	Env *command.Env
	// Timeout bounds the wait for one response.
	Timeout time.Duration

	service  Service
	url      string // the value of the service's flag
	context  string // the value of --context
	secFlags SecurityFlags
	brokers  *Brokers // nil unless the command is also a client of brokers

	server        *url.URL           // set by resolve
	settings      clientsec.Settings // set by resolve
	authorization string             // set once the server has asked for a login
}

// Add adds the URL, timeout and security flags of a client of s to cmd.
func (f *REST) Add(cmd *cobra.Command, s Service) {
	f.service = s
	// The variable is not the flag's default, which --help would print with any password in it.
	cmd.Flags().StringVar(&f.url, s.flag, "", "the "+s.Noun+"'s REST API (default $"+s.env+", or "+s.devURL()+" with the brokers of moldau dev)")
	cmd.Flags().DurationVar(&f.Timeout, "timeout", restTimeout, "how long to wait for the "+s.Noun+"'s response")
	_ = cmd.RegisterFlagCompletionFunc(s.flag, cobra.NoFileCompletions)
	cmd.Flags().StringVar(&f.context, "context", "", "use the "+s.Noun+" and the credentials of this context of moldau ctx ($"+ContextEnv+")")
	_ = cmd.RegisterFlagCompletionFunc("context", CompleteContexts(f.Env))
	f.secFlags.Add(f.Env, cmd)
}

func (s Service) devURL() string { return "http://" + DevAddress(s.port) }

// IsDefaultURL reports whether commands find a service of these brokers at url without a flag.
func IsDefaultURL(env *command.Env, s Service, url string, brokers []string) bool {
	if fromEnv, _ := env.Getenv(s.env); fromEnv != "" {
		return url == fromEnv
	}
	return url == s.devURL() && isDevCluster(brokers) && IsDefaultTarget(env, strings.Join(brokers, ","))
}

// urlText returns the first URL that is set, with the same precedence as for brokers. The default
// is the server of moldau dev, so it does not apply if the brokers of another cluster are named.
func (f *REST) urlText(c Context) (string, error) {
	s := f.service
	fromEnv, _ := f.Env.Getenv(s.env)
	named := cmp.Or(f.url, fromEnv, s.ofContext(c))
	if f.context != "" {
		named = cmp.Or(f.url, s.ofContext(c), fromEnv)
	}
	if named != "" {
		return named, nil
	}
	brokers := f.namedBrokers(c)
	if seeds, _, _ := ParseSeeds(brokers); !isDevCluster(seeds) {
		return "", command.Advisedf("the %s of the brokers at %s is not known; name it with --%s, $%s or moldau ctx add --%s", s.Noun, brokers, s.flag, s.env, s.ContextFlag)
	}
	return s.devURL(), nil
}

// namedBrokers returns the brokers that a client of brokers would use with the same flags and environment.
func (f *REST) namedBrokers(c Context) string {
	fromEnv, _ := f.Env.Getenv(BrokersEnv)
	ofContext := strings.Join(c.Brokers, ",")
	if f.secFlags.noEnv {
		return cmp.Or(ofContext, fromEnv, DefaultBrokers)
	}
	return cmp.Or(fromEnv, ofContext, DefaultBrokers)
}

// ParseURL parses a server's URL, which may have a path and a user for basic authentication.
func (s Service) ParseURL(text string) (*url.URL, error) {
	text = strings.TrimSpace(text)
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	u, err := url.Parse(strings.TrimRight(text, "/"))
	if err != nil || u.Host == "" || u.RawQuery != "" || u.Fragment != "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, command.Usagef("--%s or $%s is not a %s's URL; write it as http://HOST:PORT or https://HOST:PORT", s.flag, s.env, s.Noun)
	}
	return u, nil
}

func (f *REST) send(ctx context.Context, tlsConfig *tls.Config, method, url string, payload []byte) (*http.Response, []byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(payload))
	if err != nil {
		return nil, nil, err
	}
	req.Header.Set("Accept", "application/json")
	if payload != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	if f.authorization != "" {
		req.Header.Set("Authorization", f.authorization)
	}
	transport := sockets.ForHTTP(&http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, TLSClientConfig: tlsConfig})
	if f.Env.Dial != nil {
		transport.DialContext = f.Env.Dial
	}
	client := http.Client{
		Transport: transport,
		// Following a redirect would turn a change into a GET, which then seems to have succeeded.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, nil, cmp.Or(errors.Unwrap(err), err) // without the URL
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, restResponseMax))
	return resp, text, err
}

func (f *REST) unreachable(where, method string, err error) error {
	switch s, handshake := f.service, explainTLS(where, err); {
	case handshake != nil:
		return handshake
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("nothing listens at %s; start a %s there (moldau dev, or %s), or name another with --%s", where, s.Noun, s.starter, s.flag)
	case errors.Is(err, context.DeadlineExceeded) && method == http.MethodGet:
		return fmt.Errorf("%s did not respond within %v; check that the %s can reach its brokers, or wait longer with --timeout", where, f.Timeout, s.Noun)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%s did not respond within %v, so the outcome is unknown; check it, or wait longer with --timeout", where, f.Timeout)
	default:
		return fmt.Errorf("cannot reach a %s at %s: %w; check that it is a %[1]s's HTTP port, or name another with --%[4]s", s.Noun, where, err, s.flag)
	}
}

// Complete is like Brokers.CompleteWith, for names that the server lists.
func (f *REST) Complete(list func(context.Context) ([]string, error)) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		f.Timeout, f.secFlags.NoPrompt = CompletionTimeout(cmd), true
		names, _ := list(cmd.Context())
		return slices.DeleteFunc(names, func(n string) bool { return slices.Contains(args, n) || display.SafeText(n) != n }), cobra.ShellCompDirectiveNoFileComp
	}
}
