package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/security/clientsec"
)

const (
	defaultBrokers = "127.0.0.1:9092"
	defaultPort    = "9092"
	brokersEnv     = "MOLDAU_BROKERS"
)

// clientFlags are the flags of every command that is a client.
type clientFlags struct {
	p       *Program
	brokers string
	timeout time.Duration
	dials   dialLog // of all clients that dial returns

	flags       *pflag.FlagSet // nil if the brokers do not come from a command line
	context     string
	brokersFrom string // the context that brokers came from, if any
	registryURL string // of that context
	connectURL  string // of that context
	resolve     sync.Once
	resolveErr  error

	// Without flags, the caller sets settings or security, or neither for PLAINTEXT.
	secFlags  securityFlags
	settings  clientsec.Settings
	security  *clientsec.Security
	secure    sync.Once
	secureErr error
}

func (f *clientFlags) add(cmd *cobra.Command) {
	brokers := defaultBrokers
	if v, set := f.p.getenv(brokersEnv); set && v != "" {
		brokers = v
	}
	cmd.Flags().StringVarP(&f.brokers, "brokers", "b", brokers, "bootstrap brokers, HOST:PORT separated by commas; also --bootstrap-server ($"+brokersEnv+")")
	cmd.Flags().StringVar(&f.context, "context", "", "connect to this context of moldau ctx ($"+contextEnv+")")
	cmd.Flags().DurationVar(&f.timeout, "timeout", 10*time.Second, "how long to wait for a broker's response")
	_ = cmd.RegisterFlagCompletionFunc("brokers", cobra.NoFileCompletions)
	_ = cmd.RegisterFlagCompletionFunc("context", f.p.completeContexts)
	f.secFlags.add(f.p, cmd)
	f.flags = cmd.Flags()
}

// parseSeeds also returns the security protocol that the addresses have as their scheme, or "".
func parseSeeds(brokers string) (seeds []string, protocol string, err error) {
	for _, text := range strings.FieldsFunc(brokers, func(r rune) bool { return r == ',' || unicode.IsSpace(r) }) {
		seed, err := parseSeed(text)
		if err != nil {
			return nil, "", usagef("--brokers %s: %v", text, err)
		}
		if scheme, _, ok := strings.Cut(strings.ToUpper(text), "://"); ok && slices.Contains(clientsec.Protocols, scheme) {
			if protocol != "" && protocol != scheme {
				return nil, "", usagef("--brokers has both %s and %s; name listeners of one protocol", protocol, scheme)
			}
			protocol = scheme
		}
		seeds = append(seeds, seed)
	}
	if len(seeds) == 0 {
		return nil, "", usagef("--brokers %q names no broker", brokers)
	}
	return seeds, protocol, nil
}

// parseSeed turns [LISTENER://]HOST[:PORT] into HOST:PORT.
func parseSeed(text string) (string, error) {
	if scheme, rest, ok := strings.Cut(text, "://"); ok {
		if slices.Contains([]string{"HTTP", "HTTPS"}, strings.ToUpper(scheme)) {
			return "", fmt.Errorf("%s is not supported; give the HOST:PORT of a Kafka listener", scheme)
		}
		text = strings.TrimSuffix(rest, "/")
	}
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host, port = strings.Trim(text, "[]"), defaultPort
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return "", errors.New("the port must be a number between 1 and 65535")
	}
	return net.JoinHostPort(host, port), nil
}

// dial connects to the first of --brokers that answers, and learns there of the others: a client that is given all asks one after
// the other, and one that takes connections and stands still would keep it until the time is up.
func (f *clientFlags) dial(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
	seeds, _, err := f.connection()
	if err != nil {
		return nil, err
	}
	if f.flags != nil {
		bar := f.p.newProgressBar()
		defer bar.clear()
		bar.set(0, 0, "connecting to "+strings.Join(seeds, ","))
	}
	client, err := f.dialAny(ctx, seeds, opts)
	switch {
	case err != nil && ctx.Err() != nil:
		err = ctx.Err()
	case err != nil && f.brokersFrom != "":
		err = fmt.Errorf("context %q: %w", f.brokersFrom, err)
	}
	return client, err
}

func (f *clientFlags) dialAny(ctx context.Context, seeds []string, opts []kgo.Opt) (*kgo.Client, error) {
	if len(seeds) == 1 {
		return f.dialOne(ctx, seeds[0], opts...)
	}
	seed, err := admin.First(ctx, seeds, func(ctx context.Context, seed string) (string, error) {
		client, err := f.dialOne(ctx, seed)
		if err == nil {
			client.Close()
		}
		return seed, err
	})
	if all, ok := err.(interface{ Unwrap() []error }); ok {
		return nil, fmt.Errorf("none of the %d brokers can be reached: %w", len(seeds), all.Unwrap()[0])
	} else if err != nil {
		return nil, err
	}
	return f.dialOne(ctx, seed, opts...)
}

// dialOne connects to a broker and hears it answer, so that what is wrong with an address
// is said once and clearly, and not met as a time-out later.
func (f *clientFlags) dialOne(ctx context.Context, seed string, opts ...kgo.Opt) (*kgo.Client, error) {
	opts = append([]kgo.Opt{
		kgo.SeedBrokers(seed), kgo.ClientID("moldau"), kgo.SoftwareNameAndVersion("moldau", softwareVersion(f.p.Version)),
		kgo.DialTimeout(f.timeout), kgo.RetryTimeout(f.timeout), kgo.MetadataMinAge(100 * time.Millisecond), kgo.WithHooks(&f.dials),
	}, opts...)
	client, err := kgo.NewClient(append(opts, f.security.OptionsWith(f.p.Dial, f.timeout)...)...)
	if err != nil {
		return nil, err
	}
	if err := f.greet(ctx, client, seed); err != nil {
		client.Close()
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if explained := f.explainLogin(ctx, seed, err); explained != nil {
			return nil, explained
		}
		return nil, f.unreachable(seed, err)
	}
	return client, nil
}

// ping hears any broker answer that the client knows.
func (f *clientFlags) ping(ctx context.Context, client *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	_, err := admin.First(ctx, append(client.SeedBrokers(), client.DiscoveredBrokers()...), func(ctx context.Context, b *kgo.Broker) (kmsg.Response, error) {
		aboutNoTopic := kmsg.NewPtrMetadataRequest()
		aboutNoTopic.Topics = []kmsg.MetadataRequestTopic{}
		return b.Request(ctx, aboutNoTopic)
	})
	return err
}

// softwareVersion makes a version that a broker takes as one (KIP-511).
func softwareVersion(v string) string {
	v = strings.Map(func(r rune) rune {
		if r == '-' || r == '.' || r >= '0' && r <= '9' || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' {
			return r
		}
		return '-'
	}, v)
	if v = strings.Trim(v, "-."); v == "" {
		return "unknown"
	}
	return v
}

func (f *clientFlags) unreachable(where string, err error) error {
	_, wrongPort := errors.AsType[*wrongPortError](err)
	listener, handshake := "without TLS", explainTLS(where, err)
	if f.security != nil && f.security.TLS() {
		listener = "with TLS"
	}
	switch {
	case wrongPort:
		return err
	case handshake != nil:
		return handshake
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("nothing listens at %s; start a broker there (moldau dev), or name another with --brokers", where)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%s did not respond within %v; check that it is a Kafka listener %s, name another with --brokers, or wait longer with --timeout", where, f.timeout, listener)
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
		return fmt.Errorf("%s closed the connection (%w); check that it is a Kafka listener %s, or name another with --brokers", where, err, listener)
	}
	return fmt.Errorf("cannot reach a broker at %s: %w; name another with --brokers", where, err)
}

// answering runs do with a client. broker asks the one that has answered, and the client's Broker the others.
func (f *clientFlags) answering(ctx context.Context, do func(ctx context.Context, client *kgo.Client, broker kmsg.Requestor) error) error {
	client, err := f.dial(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	return do(ctx, client, client.SeedBrokers()[0])
}

// answerGrace is how much longer than a broker may take over a request its answer is waited for: where it gives up it says why.
const answerGrace = 2 * time.Second

// admin runs do with a client for administration.
func (f *clientFlags) admin(ctx context.Context, do func(ctx context.Context, adm *kadm.Client) error) error {
	client, err := f.dial(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	return f.administer(ctx, client, do)
}

// administer is admin with a client that is there.
func (f *clientFlags) administer(ctx context.Context, client *kgo.Client, do func(ctx context.Context, adm *kadm.Client) error) error {
	asking, cancel := context.WithTimeout(ctx, f.timeout+answerGrace)
	defer cancel()
	adm := kadm.NewClient(client)
	adm.SetTimeoutMillis(int32(f.timeout.Milliseconds()))
	err := do(asking, adm)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		err = fmt.Errorf("no response within %v, so the outcome is unknown; check it, or wait longer with --timeout", f.timeout+answerGrace)
	}
	if err != nil && ctx.Err() == nil {
		return errors.Join(err, f.dials.unreachable())
	}
	return err
}
