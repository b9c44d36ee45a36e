package remote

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

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/security/clientsec"
)

const (
	// DefaultBrokers is the address of moldau dev, which applies if nothing names another.
	DefaultBrokers = "127.0.0.1:9092"
	defaultPort    = "9092"
	// BrokersEnv is the variable that stands in for --brokers.
	BrokersEnv = "MOLDAU_BROKERS"
)

// Brokers connects a command to the brokers of a cluster.
//
// Most commands set Env and call Add, which binds the connection flags. The addresses and the
// credentials are then resolved at first use, from these sources in order: flags, environment
// variables, and a client.properties file or a context. A command that already knows its brokers
// sets Addrs, Timeout and Settings instead.
//
// Resolution happens once, so a command that opens several clients asks for a password at most
// once. A Brokers must not be copied after its first use.
type Brokers struct {
	Env *command.Env
	// Addrs holds the bootstrap addresses, separated by commas.
	Addrs string
	// Timeout bounds the wait for one response.
	Timeout time.Duration
	// Settings holds the security settings. If it is empty, connections use PLAINTEXT.
	Settings clientsec.Settings

	// Flags and SecurityFlags are set by Add. Flags is nil if there is no command line.
	Flags         *pflag.FlagSet
	SecurityFlags SecurityFlags
	context       string // the value of --context

	resolve     sync.Once // sets Addrs, Settings and the fields below
	resolveErr  error
	brokersFrom string // the name of the context that Addrs came from, if any
	registryURL string // from the context that applies
	connectURL  string // from the context that applies

	secure    sync.Once // sets the fields below
	security  *clientsec.Security
	secureErr error

	dials dialLog // shared by all clients that Dial returns
}

// Add adds the connection and security flags to cmd.
func (f *Brokers) Add(cmd *cobra.Command) {
	brokers := DefaultBrokers
	if v, set := f.Env.Getenv(BrokersEnv); set && v != "" {
		brokers = v
	}
	cmd.Flags().StringVarP(&f.Addrs, "brokers", "b", brokers, "bootstrap brokers, HOST:PORT separated by commas; also --bootstrap-server ($"+BrokersEnv+")")
	cmd.Flags().StringVar(&f.context, "context", "", "connect to this context of moldau ctx ($"+ContextEnv+")")
	cmd.Flags().DurationVar(&f.Timeout, "timeout", 10*time.Second, "how long to wait for a broker's response")
	_ = cmd.RegisterFlagCompletionFunc("brokers", cobra.NoFileCompletions)
	_ = cmd.RegisterFlagCompletionFunc("context", CompleteContexts(f.Env))
	f.SecurityFlags.Add(f.Env, cmd)
	f.Flags = cmd.Flags()
}

// ParseSeeds parses a list of bootstrap addresses. It also returns the security protocol that they
// have as their scheme, or "".
func ParseSeeds(brokers string) (seeds []string, protocol string, err error) {
	for _, text := range strings.FieldsFunc(brokers, func(r rune) bool { return r == ',' || unicode.IsSpace(r) }) {
		seed, err := parseSeed(text)
		if err != nil {
			return nil, "", command.Usagef("--brokers %s: %v", text, err)
		}
		if scheme, _, ok := strings.Cut(strings.ToUpper(text), "://"); ok && slices.Contains(clientsec.Protocols, scheme) {
			if protocol != "" && protocol != scheme {
				return nil, "", command.Usagef("--brokers has both %s and %s; name listeners of one protocol", protocol, scheme)
			}
			protocol = scheme
		}
		seeds = append(seeds, seed)
	}
	if len(seeds) == 0 {
		return nil, "", command.Usagef("--brokers %q names no broker", brokers)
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

// Dial returns a client that is bootstrapped from the first broker to respond. A client that is
// given all the addresses would try them one at a time, and a broker that accepts connections but
// stalls would use up the timeout.
func (f *Brokers) Dial(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
	seeds, _, err := f.Connection()
	if err != nil {
		return nil, err
	}
	if f.Flags != nil {
		bar := f.Env.NewProgressBar()
		defer bar.Clear()
		bar.Set(0, 0, "connecting to "+strings.Join(seeds, ","))
	}
	client, err := f.DialAny(ctx, seeds, opts)
	switch {
	case err != nil && ctx.Err() != nil:
		err = ctx.Err()
	case err != nil && f.brokersFrom != "":
		err = fmt.Errorf("context %q: %w", f.brokersFrom, err)
	}
	return client, err
}

// DialAny is like Dial for the given addresses, and shows no progress. The connection must have
// been resolved.
func (f *Brokers) DialAny(ctx context.Context, seeds []string, opts []kgo.Opt) (*kgo.Client, error) {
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

// NewClient returns a client of one address that has not connected yet. The connection must have been resolved.
func (f *Brokers) NewClient(seed string, opts ...kgo.Opt) (*kgo.Client, error) {
	opts = append([]kgo.Opt{
		kgo.SeedBrokers(seed), kgo.ClientID("moldau"), kgo.SoftwareNameAndVersion("moldau", softwareVersion(f.Env.Version)),
		kgo.DialTimeout(f.Timeout), kgo.RetryTimeout(f.Timeout), kgo.MetadataMinAge(100 * time.Millisecond), kgo.WithHooks(&f.dials),
		kgo.OnRebootstrapRequired(f.dials.onMisrouted),
		kgo.DisableClientMetrics(), // Close would wait for a last push
	}, opts...)
	return kgo.NewClient(append(opts, f.security.OptionsWith(f.Env.Dial, f.Timeout)...)...)
}

// dialOne connects to a broker and waits for a response, so that a wrong address is reported once
// and clearly instead of as a timeout later.
func (f *Brokers) dialOne(ctx context.Context, seed string, opts ...kgo.Opt) (*kgo.Client, error) {
	client, err := f.NewClient(seed, opts...)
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
		return nil, f.Unreachable(seed, err)
	}
	return client, nil
}

// Ping returns nil as soon as any broker that the client knows responds.
func (f *Brokers) Ping(ctx context.Context, client *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, f.Timeout)
	defer cancel()
	_, err := admin.First(ctx, append(client.SeedBrokers(), client.DiscoveredBrokers()...), func(ctx context.Context, b *kgo.Broker) (kmsg.Response, error) {
		aboutNoTopic := kmsg.NewPtrMetadataRequest()
		aboutNoTopic.Topics = []kmsg.MetadataRequestTopic{}
		return b.Request(ctx, aboutNoTopic)
	})
	return err
}

// softwareVersion converts v to the characters that a broker accepts in a client version (KIP-511).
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

// Unreachable explains err, a failure to reach the brokers at where, and names the next step.
func (f *Brokers) Unreachable(where string, err error) error {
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
		return fmt.Errorf("%s did not respond within %v; check that it is a Kafka listener %s, name another with --brokers, or wait longer with --timeout", where, f.Timeout, listener)
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
		return fmt.Errorf("%s closed the connection (%w); check that it is a Kafka listener %s, or name another with --brokers", where, err, listener)
	}
	return fmt.Errorf("cannot reach a broker at %s: %w; name another with --brokers", where, err)
}

// WithSeed runs do with a new client, for up to --timeout. broker sends requests to the bootstrap
// broker that responded; client.Broker reaches the others.
func (f *Brokers) WithSeed(ctx context.Context, do func(ctx context.Context, client *kgo.Client, broker kmsg.Requestor) error) error {
	client, err := f.Dial(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, f.Timeout)
	defer cancel()
	return do(ctx, client, client.SeedBrokers()[0])
}

// ResponseGrace is how long a client waits beyond the timeout of its request. A broker that gives
// up then has the time to respond with the cause.
const ResponseGrace = 2 * time.Second

// WithAdmin runs do with a new admin client, as Administer does.
func (f *Brokers) WithAdmin(ctx context.Context, do func(ctx context.Context, adm *kadm.Client) error) error {
	client, err := f.Dial(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	return f.Administer(ctx, client, do)
}

// Administer runs do with an admin client on top of client, for up to --timeout plus ResponseGrace.
// An error also lists the advertised addresses that could not be reached.
func (f *Brokers) Administer(ctx context.Context, client *kgo.Client, do func(ctx context.Context, adm *kadm.Client) error) error {
	asking, cancel := context.WithTimeout(ctx, f.Timeout+ResponseGrace)
	defer cancel()
	adm := kadm.NewClient(client)
	adm.SetTimeoutMillis(int32(f.Timeout.Milliseconds()))
	err := do(asking, adm)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		err = fmt.Errorf("no response within %v, so the outcome is unknown; check it, or wait longer with --timeout", f.Timeout+ResponseGrace)
	}
	if err != nil && ctx.Err() == nil {
		return errors.Join(err, f.DialErrors())
	}
	return err
}

// WithClient runs do with a new client, with the timeout and the errors of Administer.
func (f *Brokers) WithClient(ctx context.Context, do func(context.Context, *kgo.Client) error) error {
	client, err := f.Dial(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	return f.Administer(ctx, client, func(ctx context.Context, _ *kadm.Client) error { return do(ctx, client) })
}

// MaxBatchBytes is the largest request or response that franz-go handles.
const MaxBatchBytes = 1 << 30

// PingPause is the pause between two attempts to reach a broker that does not respond.
const PingPause = 200 * time.Millisecond

// DeliveryTimeout returns how long a record may wait for its acknowledgement: twice --timeout,
// because the partition may have to fail over first.
func DeliveryTimeout(timeout time.Duration) time.Duration {
	return max(time.Second, 2*timeout)
}
