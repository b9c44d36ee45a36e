package consolecmd

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/console"
	"github.com/moldau/moldau/internal/security/clientsec"
)

const oidcSecretEnv = "MOLDAU_CONSOLE_OIDC_CLIENT_SECRET"

type consoleFlags struct {
	client       remote.Brokers
	logs         command.LogFlags
	options      settings.ConsoleOptions
	registryURLs []string
	listen       string
	https        httpserver.Config
	asMe         bool
	maskingFile  string

	clusters, readOnlyClusters []string
}

// NewCommand returns the command moldau console.
func NewCommand(env *command.Env) *cobra.Command {
	f := &consoleFlags{client: remote.Brokers{Env: env}}
	cmd := &cobra.Command{
		Use:   "console",
		Short: "Serve the web console and the HTTP API for any Kafka cluster",
		Long: `Serve the web console and the HTTP API for a cluster of Moldau or Apache Kafka, and print its URL.

If the cluster uses SASL, each visitor logs in and acts with their own rights. Say that it does by
writing the brokers as SASL_SSL://HOST:PORT or SASL_PLAINTEXT://HOST:PORT, or with a context or a
client properties file. The credentials in those are used only with --as-me, which makes a personal
console without a login, and only on loopback.

With --clusters, one console serves several contexts of moldau ctx, each below /clusters/NAME and
with its own login, schema registry and Connect.`,
		Example: `  moldau console -b kafka-1:9092
  moldau console -b SASL_SSL://kafka-1:9093 --tls-ca ca.pem --read-only
  moldau console --context prod --as-me
  moldau console --clusters staging,prod --masking-file masking.yaml`,
		Args: command.Args(0, 0, "no arguments; give the brokers with -b"),
		RunE: command.Run(func(cmd *cobra.Command, _ []string) error { return f.run(cmd.Context(), env) }),
	}
	f.add(cmd)
	return cmd
}

func (f *consoleFlags) add(cmd *cobra.Command) {
	flags, o := cmd.Flags(), &f.options
	flags.StringVar(&f.listen, "listen", "127.0.0.1:8080", "`HOST:PORT` to serve on; an empty host means all interfaces")
	flags.BoolVar(&f.asMe, "as-me", false, "have no login, and act with this command's credentials; needs --listen on loopback")
	flags.BoolVar(&o.ReadOnly, "read-only", false, "reject every change")
	flags.StringSliceVar(&f.clusters, "clusters", nil, "serve these `contexts` of moldau ctx, each written as CONTEXT or NAME=CONTEXT")
	flags.StringSliceVar(&f.readOnlyClusters, "read-only-clusters", nil, "reject every change to the clusters with these `names`")
	for _, name := range []string{"clusters", "read-only-clusters"} {
		_ = cmd.RegisterFlagCompletionFunc(name, remote.CompleteContexts(f.client.Env))
	}
	flags.StringVar(&f.maskingFile, "masking-file", "", "YAML `file` that says which fields of records are masked, and for whom")
	flags.StringSliceVar(&o.AllowedHosts, "allowed-hosts", nil, "host `names` to serve under, besides IP addresses, localhost and that of --listen")
	flags.StringVar(&o.ConnectURL, "connect-url", "", "`URL` of a Connect worker")
	flags.StringSliceVar(&f.registryURLs, "schema-registry-url", nil, "`URLs` of a schema registry")
	flags.BoolVar(&o.PlaintextCredentials, "allow-plaintext-credentials", false, "send credentials to Connect or a registry on another machine over plain HTTP")
	flags.StringVar(&o.OIDC.IssuerURL, "oidc-issuer-url", "", "`URL` of an OpenID Connect provider whose access tokens the brokers accept")
	flags.StringVar(&o.OIDC.ClientID, "oidc-client-id", "", "the console's client `ID` at the provider; a secret is read from $"+oidcSecretEnv)
	flags.StringVar(&o.OIDC.Audience, "oidc-audience", "", "`audience` to request from a provider that needs one, such as Auth0")
	flags.StringSliceVar(&o.OIDC.Scopes, "oidc-scopes", strings.Split(settings.OIDCScopes, ","), "`scopes` to request from the provider")
	flags.StringVar(&o.OIDC.RedirectURL, "oidc-redirect-url", "", "the console's `URL` followed by "+settings.OIDCCallbackPath+", behind a proxy that changes the Host header")
	for _, name := range []string{"listen", "allowed-hosts", "connect-url", "schema-registry-url", "oidc-issuer-url", "oidc-client-id", "oidc-audience", "oidc-scopes", "oidc-redirect-url"} {
		_ = cmd.RegisterFlagCompletionFunc(name, cobra.NoFileCompletions)
	}
	flags.StringVar(&f.https.CertFile, "https-cert", "", "serve HTTPS with the certificate chain in this PEM `file`")
	flags.StringVar(&f.https.KeyFile, "https-key", "", "PEM `file` with the key of --https-cert")
	f.client.Add(cmd)
	f.logs.Add(cmd, "info")
}

// consoleFlag returns the flag that stands for a broker's console.* setting.
func consoleFlag(setting string) string {
	return "--" + strings.ReplaceAll(strings.TrimPrefix(setting, "console."), ".", "-")
}

func (f *consoleFlags) run(ctx context.Context, env *command.Env) error {
	command.IgnoreClosedPipes()
	logger, _, err := f.logs.Logger(env)
	if err != nil {
		return err
	}
	targets, err := f.targets(env)
	if err != nil {
		return err
	}
	configs, err := f.configs(env, logger, targets)
	if err != nil {
		return err
	}
	fleet, err := console.NewFleet(configs)
	if err != nil {
		return err
	}
	defer fleet.Close()
	l, err := f.openListener()
	if err != nil {
		return err
	}
	f.https.Logger = logger
	server, err := httpserver.Start(l, fleet, f.https)
	if err != nil {
		return err
	}
	for _, c := range fleet {
		c.WarnIfExposed(l.Addr(), f.https.CertFile != "")
	}
	fmt.Fprintln(env.Stdout, server.URL())

	ctx, cancel := context.WithCancel(ctx)
	var probing sync.WaitGroup
	for i, cfg := range configs {
		if !cfg.Cluster.Login {
			probing.Go(func() { probe(ctx, targets[i].client, cfg.Logger) })
		}
		probing.Go(func() { fleet[i].CheckMasking(ctx) })
	}
	select {
	case <-ctx.Done():
	case err = <-server.Failed():
	}
	cancel()
	probing.Wait()
	return cmp.Or(err, server.Stop(context.WithoutCancel(ctx)))
}

// configs returns the config of each target.
func (f *consoleFlags) configs(env *command.Env, logger *slog.Logger, targets []target) (configs []console.Config, _ error) {
	shared, err := f.sharedConfig(env, logger)
	if err != nil {
		return nil, err
	}
	oidc := shared.OIDC.IssuerURL != ""
	for _, t := range targets {
		cfg, err := f.configFor(t, shared)
		if err != nil {
			return nil, err
		}
		if !oidc && cfg.Cluster.Login && len(cfg.Cluster.PasswordMechanisms) == 0 {
			cfg.Logger.Warn("with OAUTHBEARER alone only the API can be used, with a token; for browsers add --oidc-issuer-url")
		}
		configs = append(configs, cfg)
	}
	if oidc && !slices.ContainsFunc(configs, func(cfg console.Config) bool { return cfg.Cluster.Login }) {
		return nil, command.Advisedf("--oidc-issuer-url needs a console with a login; write the brokers as SASL_SSL://HOST:PORT, and leave out --as-me")
	}
	return configs, nil
}

func (f *consoleFlags) sharedConfig(env *command.Env, logger *slog.Logger) (cfg console.Config, _ error) {
	if f.client.Flags.Changed("masking-file") && f.maskingFile == "" { // as from an unset shell variable
		return cfg, command.Usagef("--masking-file is empty; give a file, or leave the flag out")
	}
	if f.options.OIDC.IssuerURL != "" {
		f.options.OIDC.ClientSecret, _ = env.Getenv(oidcSecretEnv)
	}
	if err := f.options.Check(func(setting, format string, args ...any) error {
		return command.Usagef("%s: %s", consoleFlag(setting), fmt.Sprintf(format, args...))
	}); err != nil {
		return cfg, err
	}
	for _, url := range f.registryURLs {
		if _, err := settings.ParseServiceURL(url); err != nil {
			return cfg, command.Usagef("--schema-registry-url: %v", err)
		}
	}
	cfg = console.Config{ConsoleOptions: f.options, MaskingFile: f.maskingFile, NameOf: consoleFlag, Version: env.Version, Logger: logger}
	if host, _, err := net.SplitHostPort(f.listen); err != nil {
		return cfg, command.Usagef("--listen %s: write it as HOST:PORT, for example 127.0.0.1:8080", f.listen)
	} else if host != "" {
		cfg.OwnHosts = []string{host}
	}
	return cfg, nil
}

// cluster decides who visitors are to the brokers. It is the operator only with --as-me.
func (f *consoleFlags) cluster(client *remote.Brokers, logger *slog.Logger) (c console.Cluster, err error) {
	seeds, err := client.Seeds()
	if err != nil {
		return c, err
	}
	settings := client.Settings
	protocol := cmp.Or(settings[clientsec.Protocol], "PLAINTEXT")
	c = console.Cluster{Brokers: func() []string { return seeds }, Dial: client.Env.Dial, UseTLS: strings.HasSuffix(protocol, "SSL")}
	var security *clientsec.Security
	if c.Login = strings.HasPrefix(protocol, "SASL") && !f.asMe; c.Login {
		if remote.HasLogin(settings) {
			logger.Info("visitors log in with their own credentials; to act with this command's, add --as-me")
		}
		c.PasswordMechanisms = remote.PasswordMechanisms(settings[clientsec.Mechanism], c.UseTLS)
		transport := settings.Without(clientsec.IsSASL)
		transport[clientsec.Protocol] = clientsec.ProtocolOf(c.UseTLS, false)
		security, err = clientsec.New(transport)
	} else if _, security, err = client.Connection(); err == nil {
		c.Shared = security.WithoutTLS()
	}
	if err != nil || !c.UseTLS {
		return c, err
	}
	if c.TLS = security.TLSConfig; !c.Login && !f.asMe && len(c.TLS("").Certificates) > 0 {
		return c, command.Advisedf("every visitor would act with the client certificate; add --as-me for a personal console, or use a SASL listener so that visitors log in")
	}
	return c, nil
}

func (f *consoleFlags) openListener() (net.Listener, error) {
	address, err := net.ResolveTCPAddr("tcp", f.listen)
	switch {
	case err != nil:
		return nil, command.Usagef("--listen %s: %v", f.listen, err)
	case f.asMe && !address.IP.IsLoopback():
		return nil, command.Advisedf("with --as-me, whoever reaches --listen %s would act as you; listen on 127.0.0.1, or leave out --as-me", f.listen)
	}
	l, err := sockets.Listen("tcp", address.String())
	if err != nil {
		return nil, fmt.Errorf("%w; choose another address with --listen", err)
	}
	return l, nil
}

// probe explains brokers that cannot be used. That is no reason to exit: they may be starting.
func probe(ctx context.Context, brokers *remote.Brokers, logger *slog.Logger) {
	seeds, _ := brokers.Seeds() // resolved before
	client, err := brokers.DialAny(ctx, seeds, nil)
	if err == nil {
		client.Close()
	} else if ctx.Err() == nil {
		logger.Warn("the console cannot use the brokers yet", "err", err)
	}
}
