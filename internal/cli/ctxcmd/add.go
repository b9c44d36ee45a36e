package ctxcmd

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/security/clientsec"
)

const contextAddHelp = `Add a context. It keeps what the TLS and SASL flags, their variables and --command-config say.
A password from $` + remote.PasswordEnv + ` or the prompt is stored in a file that only you can read. To store none,
give --sasl-password-file, or leave the prompt empty; commands then ask for it.`

type contextAddFlags struct {
	brokers, connectURL, registryURL string
	use, replace                     bool
	security                         remote.SecurityFlags
}

func contextAdd(env *command.Env) *cobra.Command {
	var flags contextAddFlags
	cmd := contextCommand(env, &cobra.Command{
		Use:   "add NAME --brokers HOST:PORT",
		Short: "Add a context",
		Long:  contextAddHelp,
		Example: "  moldau ctx add prod -b kafka1:9092,kafka2:9092\n  moldau ctx add safe -b kafka1:9093 --tls-ca ca.pem --sasl-user alice\n" +
			"  moldau topic ls --context prod",
		Args:              command.Args(1, 1, "one name"),
		ValidArgsFunction: cobra.NoFileCompletions,
	}, func(file *remote.ContextsFile, args []string) error { return flags.addTo(file, args[0]) })
	cmd.Flags().StringVarP(&flags.brokers, "brokers", "b", "", "bootstrap brokers, HOST:PORT separated by commas")
	cmd.Flags().StringVar(&flags.connectURL, "connect-url", "", "the REST API of the cluster's Connect workers")
	cmd.Flags().StringVar(&flags.registryURL, "registry-url", "", "the cluster's schema registry")
	cmd.Flags().BoolVar(&flags.use, "use", false, "also make it the current context")
	cmd.Flags().BoolVar(&flags.replace, "replace", false, "replace a context of that name")
	flags.security.Add(env, cmd)
	return cmd
}

func (f *contextAddFlags) addTo(file *remote.ContextsFile, name string) error {
	if !contextName().MatchString(name) {
		return command.Usagef("%q is not a name for a context; use up to 100 letters, digits and ._@:/-, and begin with a letter or digit", name)
	}
	c, err := f.context()
	if err != nil {
		return err
	}
	if _, exists := file.Contexts[name]; exists && !f.replace {
		return fmt.Errorf("context %q already exists; change it with --replace, or choose another name", name)
	}
	if err := f.complete(c.Settings); err != nil {
		return err
	}
	if file.Contexts == nil {
		file.Contexts = make(map[string]remote.Context)
	}
	if file.Contexts[name] = c; f.use {
		file.Current = name
	}
	return nil
}

func (f *contextAddFlags) context() (c remote.Context, err error) {
	base, _, err := f.security.Base("", false)
	if err != nil {
		return c, err
	}
	var scheme string
	if c.Brokers, scheme, err = remote.ParseSeeds(cmp.Or(f.brokers, strings.Join(base.Brokers, ","))); err != nil {
		return c, err
	}
	if c.ConnectURL, err = contextURL(remote.ConnectService, f.connectURL); err != nil {
		return c, err
	}
	if c.RegistryURL, err = contextURL(remote.RegistryService, f.registryURL); err != nil {
		return c, err
	}
	c.Settings, err = f.security.Settings(base.Settings, scheme)
	return c, err
}

// contextURL returns the URL of a flag as a context stores it, or "" if there is none.
func contextURL(s remote.Service, text string) (string, error) {
	if text == "" {
		return "", nil
	}
	u, err := s.ParseURL(text)
	if err != nil || u.User != nil {
		return "", command.Usagef("--%s is not a %s's URL; write it as https://HOST:PORT, and give credentials with --sasl-user", s.ContextFlag, s.Noun)
	}
	return u.String(), nil
}

// complete adds the password if there is one, makes the settings work from any directory, and checks them.
func (f *contextAddFlags) complete(s clientsec.Settings) error {
	for name := range s {
		if path := s.File(name); path != "" {
			absolute, err := filepath.Abs(path)
			if err != nil {
				return err
			}
			s.SetFile(name, absolute)
		}
	}
	complete, err := f.security.AddPassword(s)
	if err != nil {
		return err
	}
	if protocol := s[clientsec.Protocol]; strings.HasPrefix(protocol, "SASL") && !remote.HasLogin(s) && !s.UsesKerberos() {
		// Each command, or each visitor of a console, brings a login.
		s = s.Without(clientsec.IsSASL)
		s[clientsec.Protocol] = clientsec.ProtocolOf(strings.HasSuffix(protocol, "SSL"), false)
	}
	if !complete {
		s = s.Override(clientsec.Settings{clientsec.Username: s[clientsec.Username], clientsec.Password: "asked for later"})
	}
	_, err = f.security.Security(s)
	return err
}
