package cli

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/moldau/moldau/internal/security/clientsec"
)

// connection returns the brokers and the security that the flags, the environment, a file or a
// context name. It asks for a password at most once.
func (f *clientFlags) connection() ([]string, *clientsec.Security, error) {
	seeds, err := f.seeds()
	if err != nil {
		return nil, nil, err
	}
	f.secure.Do(func() {
		switch {
		case f.security != nil:
		case f.flags == nil:
			f.security, f.secureErr = clientsec.New(f.settings)
		default:
			f.security, f.secureErr = f.secFlags.security(f.settings)
		}
	})
	return seeds, f.security, f.secureErr
}

// seeds returns the addresses of the brokers.
func (f *clientFlags) seeds() ([]string, error) {
	if f.resolve.Do(func() { f.resolveErr = f.applyTarget() }); f.resolveErr != nil {
		return nil, f.resolveErr
	}
	seeds, _, err := parseSeeds(f.brokers)
	return seeds, err
}

// applyTarget sets brokers and settings. A file of --command-config takes the place of a context.
// Brokers from a flag or the environment get the credentials of a context only if a flag names it.
func (f *clientFlags) applyTarget() error {
	if f.flags == nil {
		return nil
	}
	fromEnv, _ := f.p.getenv(brokersEnv)
	named := f.flags.Changed("brokers") || fromEnv != ""
	base, name, err := f.secFlags.base(f.context, !named)
	if err != nil {
		return err
	}
	if len(base.Brokers) > 0 && !f.flags.Changed("brokers") && (fromEnv == "" || f.secFlags.noEnv) {
		f.brokers, f.brokersFrom = strings.Join(base.Brokers, ","), name
	}
	f.registryURL, f.connectURL = base.RegistryURL, base.ConnectURL
	_, scheme, err := parseSeeds(f.brokers)
	if err == nil {
		f.settings, err = f.secFlags.settings(base.Settings, scheme)
	}
	return err
}

// base returns the file of --command-config or else the context that applies, with the name of the
// latter. The contexts are read only if a flag names one, or if orDefault allows the default.
func (f *securityFlags) base(context string, orDefault bool) (c clusterContext, name string, err error) {
	switch f.noEnv = f.flags.Changed("context") || f.flags.Changed(commandConfigFlag); {
	case context == "" && f.flags.Changed("context"): // as from an unset shell variable
		return c, "", usagef("--context is empty; moldau ctx ls lists the contexts")
	case context != "" && f.flags.Changed(commandConfigFlag):
		return c, "", usagef("--context and --%s both say how to connect; give one of them", commandConfigFlag)
	}
	if err := f.check(); err != nil {
		return c, "", err
	}
	if file, err := f.commandConfig(); err != nil {
		return c, "", err
	} else if file != nil {
		return *file, "", nil
	}
	if context == "" && !orDefault {
		return c, "", nil
	}
	file, err := f.p.loadContexts()
	if err != nil {
		return c, "", err
	}
	fromEnv, _ := f.p.getenv(contextEnv)
	if name = cmp.Or(context, fromEnv, file.Current); name == "" {
		return c, "", nil
	}
	if c, err = file.find(name); file.exposed && c.Settings.Has(clientsec.IsSecret) {
		fmt.Fprintf(f.p.Stderr, "warning: other users can read the secrets in %s; run chmod 600 on it\n", file.path)
	}
	return c, name, err
}
