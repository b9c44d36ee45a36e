package cli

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

	"github.com/moldau/moldau/internal/security/clientsec"
)

const (
	// restTimeout is above the time that a worker gives a connector to validate its config.
	restTimeout     = 40 * time.Second
	restResponseMax = 256 << 20
)

// A restService is a kind of HTTP server that belongs to a cluster.
type restService struct {
	noun      string // for one server, in messages
	starter   string // the command that starts one
	flag, env string // that name its URL
	port      int    // in moldau dev
	ofContext func(clusterContext) string
	// contextFlag is the flag of ctx add that names its URL.
	contextFlag string
}

// restFlags are the flags of every command that is a client of a restService.
type restFlags struct {
	p        *Program
	service  restService
	url      string
	timeout  time.Duration
	context  string
	secFlags securityFlags
	// brokers is set if the command is also a client of brokers, whose flags these are.
	brokers *clientFlags

	server        *url.URL // set by resolve, with settings
	settings      clientsec.Settings
	authorization string // set once the server has asked for a login
}

func (f *restFlags) addFor(cmd *cobra.Command, s restService) {
	f.service = s
	// The variable is not the flag's default, which --help would print with any password in it.
	cmd.Flags().StringVar(&f.url, s.flag, "", "the "+s.noun+"'s REST API (default $"+s.env+", or "+s.devURL()+" with the brokers of moldau dev)")
	cmd.Flags().DurationVar(&f.timeout, "timeout", restTimeout, "how long to wait for the "+s.noun+"'s response")
	_ = cmd.RegisterFlagCompletionFunc(s.flag, cobra.NoFileCompletions)
	cmd.Flags().StringVar(&f.context, "context", "", "use the "+s.noun+" and the credentials of this context of moldau ctx ($"+contextEnv+")")
	_ = cmd.RegisterFlagCompletionFunc("context", f.p.completeContexts)
	f.secFlags.add(f.p, cmd)
}

func (s restService) devURL() string { return "http://" + devAddress(s.port) }

// isDefaultURL reports whether commands find a service of these brokers at url without a flag.
func (p *Program) isDefaultURL(s restService, url string, brokers []string) bool {
	if fromEnv, _ := p.getenv(s.env); fromEnv != "" {
		return url == fromEnv
	}
	return url == s.devURL() && isDevCluster(brokers) && p.isDefaultTarget(strings.Join(brokers, ","))
}

// urlText returns the first URL that is set, in the order that holds for brokers. The default is the
// server of moldau dev, so it does not apply if the brokers of another cluster are named.
func (f *restFlags) urlText(c clusterContext) (string, error) {
	s := f.service
	fromEnv, _ := f.p.getenv(s.env)
	named := cmp.Or(f.url, fromEnv, s.ofContext(c))
	if f.context != "" {
		named = cmp.Or(f.url, s.ofContext(c), fromEnv)
	}
	if named != "" {
		return named, nil
	}
	brokers := f.namedBrokers(c)
	if seeds, _, _ := parseSeeds(brokers); !isDevCluster(seeds) {
		return "", advisedf("the %s of the brokers at %s is not known; name it with --%s, $%s or moldau ctx add --%s", s.noun, brokers, s.flag, s.env, s.contextFlag)
	}
	return s.devURL(), nil
}

// namedBrokers returns the brokers that a client of brokers would use with the same flags and environment.
func (f *restFlags) namedBrokers(c clusterContext) string {
	fromEnv, _ := f.p.getenv(brokersEnv)
	ofContext := strings.Join(c.Brokers, ",")
	if f.secFlags.noEnv {
		return cmp.Or(ofContext, fromEnv, defaultBrokers)
	}
	return cmp.Or(fromEnv, ofContext, defaultBrokers)
}

// parseURL parses a server's URL, which may have a path and a user for basic authentication.
func (s restService) parseURL(text string) (*url.URL, error) {
	text = strings.TrimSpace(text)
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	u, err := url.Parse(strings.TrimRight(text, "/"))
	if err != nil || u.Host == "" || u.RawQuery != "" || u.Fragment != "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, usagef("--%s or $%s is not a %s's URL; write it as http://HOST:PORT or https://HOST:PORT", s.flag, s.env, s.noun)
	}
	return u, nil
}

func (f *restFlags) send(ctx context.Context, tlsConfig *tls.Config, method, url string, payload []byte) (*http.Response, []byte, error) {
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
	client := http.Client{
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, DialContext: f.p.Dial, DisableKeepAlives: true, TLSClientConfig: tlsConfig},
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

func (f *restFlags) unreachable(where, method string, err error) error {
	switch s, handshake := f.service, explainTLS(where, err); {
	case handshake != nil:
		return handshake
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("nothing listens at %s; start a %s there (moldau dev, or %s), or name another with --%s", where, s.noun, s.starter, s.flag)
	case errors.Is(err, context.DeadlineExceeded) && method == http.MethodGet:
		return fmt.Errorf("%s did not respond within %v; check that the %s can reach its brokers, or wait longer with --timeout", where, f.timeout, s.noun)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%s did not respond within %v, so the outcome is unknown; check it, or wait longer with --timeout", where, f.timeout)
	default:
		return fmt.Errorf("cannot reach a %s at %s: %w; check that it is a %[1]s's HTTP port, or name another with --%[4]s", s.noun, where, err, s.flag)
	}
}

// complete is clientFlags.completeWith for names that the server knows.
func (f *restFlags) complete(list func(context.Context) ([]string, error)) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		f.timeout, f.secFlags.noPrompt = completionTimeout, true
		names, _ := list(cmd.Context())
		return slices.DeleteFunc(names, func(n string) bool { return slices.Contains(args, n) || safeText(n) != n }), cobra.ShellCompDirectiveNoFileComp
	}
}
