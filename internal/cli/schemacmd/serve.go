package schemacmd

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/registry"
	"github.com/moldau/moldau/internal/security/clientsec"
)

// registryGCPercent keeps the heap near the size of the schemas. Those are mostly text, which costs a
// collection little.
const registryGCPercent = 30

type registryServeFlags struct {
	client remote.Brokers
	logs   command.LogFlags
	config registry.Config
	listen string
	login  bool
}

// NewRegistryCommand returns the command moldau registry.
func NewRegistryCommand(env *command.Env) *cobra.Command {
	return command.Group("registry", "Run a schema registry", registryServe(env))
}

func registryServe(env *command.Env) *cobra.Command {
	f := &registryServeFlags{client: remote.Brokers{Env: env}}
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run an instance of the schema registry",
		Long: `Run an instance of the schema registry, and print its URL. It is a client of Moldau or Apache Kafka,
serves the REST API of Confluent's Schema Registry, and keeps its state in a compacted topic.
Instances with the same topic and group elect one writer, and the others forward changes to it.
moldau dev includes a registry, and moldau schema is its client.`,
		Example: `  moldau registry serve -b kafka-1:9092
  moldau registry serve -b kafka-1:9093 --tls --sasl-user registry --listen :8081 \
    --login --https-cert registry.pem --https-key registry.key`,
		Args: command.Args(0, 0, "no arguments; give the brokers with -b"),
		RunE: command.Run(func(cmd *cobra.Command, _ []string) error { return f.run(cmd.Context(), env) }),
	}
	f.add(cmd)
	return cmd
}

func (f *registryServeFlags) add(cmd *cobra.Command) {
	flags, c := cmd.Flags(), &f.config
	flags.StringVar(&f.listen, "listen", "127.0.0.1:8081", "`HOST:PORT` to serve on; an empty host means all interfaces")
	flags.StringVar(&c.AdvertisedURL, "advertised-url", "", "`URL` at which other instances reach this one; by default that of --listen, or the host's name")
	flags.StringSliceVar(&c.AllowedHosts, "allowed-hosts", nil, "host `names` to serve under on loopback, besides IP addresses, localhost and the advertised one")
	flags.StringVar(&c.Topic, "topic", registry.DefaultTopic, "the `topic` that holds the schemas; created if missing")
	flags.StringVar(&c.Group, "group", registry.DefaultGroup, "the `group` in which instances elect the writer")
	flags.Int16Var(&c.ReplicationFactor, "replication-factor", 0, "replicas of a new topic; by default 3, or the number of brokers if that is less")
	flags.DurationVar(&c.SessionTimeout, "session-timeout", registry.DefaultSessionTimeout, "how long a writer that stalls keeps its role")
	flags.BoolVar(&f.login, "login", false, "require the password or token of a Kafka user, and apply that user's ACLs")
	for _, name := range []string{"listen", "advertised-url", "allowed-hosts", "topic", "group", "replication-factor", "session-timeout"} {
		_ = cmd.RegisterFlagCompletionFunc(name, cobra.NoFileCompletions)
	}
	flags.StringVar(&c.CertFile, "https-cert", "", "serve HTTPS with the certificate chain in this PEM `file`")
	flags.StringVar(&c.KeyFile, "https-key", "", "PEM `file` with the key of --https-cert")
	flags.StringVar(&c.PeerCAFile, "https-ca", "", "PEM `file` with the CAs of other instances, besides the system's and --https-cert")
	f.client.Add(cmd)
	f.logs.Add(cmd, "info")
}

func (f *registryServeFlags) run(ctx context.Context, env *command.Env) error {
	command.IgnoreClosedPipes()
	logger, _, err := f.logs.Logger(env)
	if err != nil {
		return err
	}
	if err := cmp.Or(f.check(), f.connect(env, logger)); err != nil {
		return err
	}
	l, err := sockets.Listen("tcp", f.listen)
	if err != nil {
		return fmt.Errorf("%w; choose another address with --listen", err)
	}
	signal.Notify(make(chan os.Signal, 1), syscall.SIGTERM) // service managers may send more than one
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(registryGCPercent)
	}
	f.config.Version, f.config.Logger = env.Version, logger
	service, err := registry.Start(l, f.config)
	if err != nil {
		return err
	}
	fmt.Fprintln(env.Stdout, service.URL())
	select {
	case <-ctx.Done():
	case err = <-service.Failed():
	}
	if err = cmp.Or(err, service.Stop(context.WithoutCancel(ctx))); err == nil {
		logger.Info("stopped")
	}
	return err
}

func (f *registryServeFlags) check() error {
	switch _, _, err := net.SplitHostPort(f.listen); {
	case err != nil:
		return command.Usagef("--listen %s: write it as HOST:PORT, for example 127.0.0.1:8081", f.listen)
	case f.config.Topic == "" || f.config.Group == "":
		return command.Usagef("--topic and --group cannot be empty; give a name, or leave the flag out")
	case f.config.SessionTimeout <= 0:
		return command.Usagef("--session-timeout must be positive, for example 10s")
	}
	return nil
}

// connect sets how the registry and its callers reach the brokers.
func (f *registryServeFlags) connect(env *command.Env, logger *slog.Logger) error {
	seeds, security, err := f.client.Connection()
	if err != nil {
		return err
	}
	brokers := []kgo.Opt{kgo.SeedBrokers(seeds...)}
	f.config.Client = slices.Concat(brokers, security.OptionsWith(env.Dial, f.client.Timeout))
	if !f.login {
		return nil
	} else if !security.SASL() {
		return command.Advisedf("--login checks callers by logging in to the brokers, which needs a SASL listener; give the registry its own user with --sasl-user")
	}
	auth := httpserver.AuthConfig{Client: brokers, Security: security, Logger: logger}
	if named := f.client.Settings[clientsec.Mechanism]; !strings.EqualFold(named, clientsec.OAuthBearer) {
		auth.Mechanisms = remote.PasswordMechanisms(named, security.TLS())
	}
	f.config.Authenticator, err = httpserver.NewAuthenticator(auth)
	return err
}
