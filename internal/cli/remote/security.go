package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/security/clientsec"
)

// Secrets have no flags, because other users of a machine can read a command line.
const (
	passwordEnv = "MOLDAU_SASL_PASSWORD"
	tokenEnv    = "MOLDAU_SASL_TOKEN"

	commandConfigFlag = "command-config"
	tlsFlag           = "tls"
)

// settingFlags are the flags that each stand for one client setting.
var settingFlags = []struct {
	name, setting, usage string
	isFile               bool
}{
	{"tls-ca", clientsec.CAFile, "use TLS, and trust the CAs in this PEM `file` instead of the system's", true},
	{"tls-cert", clientsec.CertificateFile, "use TLS, and present the certificate in this PEM `file`", true},
	{"tls-key", clientsec.KeyFile, "PEM `file` with the key of --tls-cert", true},
	{"sasl-user", clientsec.Username, "log in as this `user`, with the password from $" + passwordEnv + ", a file or a prompt", false},
	{"sasl-password-file", clientsec.PasswordFile, "`file` with the password of --sasl-user", true},
	{"sasl-token-file", clientsec.TokenURL, "log in with the OAuth token in this `file`, or in $" + tokenEnv, true},
	{"sasl-mechanism", clientsec.Mechanism, "SASL `mechanism`: SCRAM-SHA-512, SCRAM-SHA-256, PLAIN or OAUTHBEARER; by default SCRAM, or OAUTHBEARER for a token", false},
}

// flagEnv returns the variable that stands in for a security flag.
func flagEnv(flag string) string {
	return "MOLDAU_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// securityFlagNames lists the flags that securityFlags adds.
func securityFlagNames() []string {
	names := []string{commandConfigFlag, tlsFlag}
	for _, f := range settingFlags {
		names = append(names, f.name)
	}
	return names
}

// securityFlags say how a command protects its connections and who it logs in as.
type securityFlags struct {
	p     *Program
	flags *pflag.FlagSet
	// noEnv is set if a flag names a context or a file: the variables may be meant for another cluster.
	noEnv    bool
	noPrompt bool
}

func (f *securityFlags) add(p *Program, cmd *cobra.Command) {
	f.p, f.flags = p, cmd.Flags()
	f.flags.String(commandConfigFlag, "", "Kafka client.properties `file` with security settings and, optionally, the brokers ($"+flagEnv(commandConfigFlag)+")")
	f.flags.Bool(tlsFlag, false, "use TLS ($"+flagEnv(tlsFlag)+")")
	for _, s := range settingFlags {
		f.flags.String(s.name, "", s.usage+" ($"+flagEnv(s.name)+")")
	}
	_ = cmd.RegisterFlagCompletionFunc("sasl-user", cobra.NoFileCompletions)
	completeChoices(cmd, "sasl-mechanism", clientsec.AllMechanisms...)
}

func (f *securityFlags) env(name string) string {
	if f.noEnv {
		return ""
	}
	value, _ := f.p.getenv(name)
	return value
}

// value returns what a flag or else its variable says.
func (f *securityFlags) value(flag string) string {
	if f.flags.Changed(flag) {
		return f.flags.Lookup(flag).Value.String()
	}
	return f.env(flagEnv(flag))
}

// check rejects a flag that is empty, as from an unset shell variable, and would so turn something off.
func (f *securityFlags) check() error {
	for _, name := range securityFlagNames() {
		if f.flags.Changed(name) && f.value(name) == "" {
			return usagef("--%s is empty; give a value, or leave the flag out", name)
		}
	}
	if _, err := strconv.ParseBool(cmp.Or(f.value(tlsFlag), "false")); err != nil {
		return usagef("$%s is %q; set it to true or false", flagEnv(tlsFlag), f.value(tlsFlag))
	}
	return nil
}

// commandConfig reads the file of --command-config. It returns nil if there is none.
func (f *securityFlags) commandConfig() (*clusterContext, error) {
	path := f.value(commandConfigFlag)
	if path == "" {
		return nil, nil
	}
	all, err := settings.ReadClientProperties(path)
	if unreadable, ok := errors.AsType[*fs.PathError](err); ok && unreadable.Path == path {
		return nil, fmt.Errorf("cannot read the client's settings: %w; check --%s and $%s", err, commandConfigFlag, flagEnv(commandConfigFlag))
	} else if err != nil {
		return nil, err
	}
	c := &clusterContext{Settings: clientsec.Select(all)}
	if len(c.Settings) == 0 && all["bootstrap.servers"] == "" {
		fmt.Fprintf(f.p.Stderr, "warning: %s has neither security.protocol nor bootstrap.servers; nothing else in it is used\n", safeText(path))
	}
	if brokers := all["bootstrap.servers"]; strings.TrimSpace(brokers) != "" {
		c.Brokers = []string{brokers}
	}
	if strings.TrimSpace(c.Settings[clientsec.Protocol]) == "" && c.Settings.Has(clientsec.IsSetting) {
		return nil, fmt.Errorf("%s has security settings but no security.protocol, so they would not be used; add security.protocol=%s",
			path, clientsec.ProtocolOf(true, c.Settings.Has(clientsec.IsSASL)))
	}
	return c, nil
}

// settings returns base with the flags and the environment laid over it. scheme is the protocol in
// the brokers' addresses, if any. Each of the three can turn TLS or SASL on, and none turns it off.
func (f *securityFlags) settings(base clientsec.Settings, scheme string) (clientsec.Settings, error) {
	own := f.ownSettings()
	if own[clientsec.Username] == "" && own[clientsec.PasswordFile] != "" {
		own[clientsec.Username] = base[clientsec.Username]
	}
	if hasLogin(own) && (own[clientsec.Token]+own[clientsec.TokenURL] != "") != strings.EqualFold(base[clientsec.Mechanism], clientsec.OAuthBearer) {
		base = base.Without(clientsec.IsSASL) // its mechanism is for the other kind of credentials
	}
	s := base.Override(own)
	stated, err := clientsec.ParseProtocol(base[clientsec.Protocol])
	if err != nil {
		return nil, err
	}
	useTLS, _ := strconv.ParseBool(f.value(tlsFlag))
	useTLS = useTLS || own.Has(clientsec.IsTLS) || strings.HasSuffix(stated, "SSL") || strings.HasSuffix(scheme, "SSL")
	saslStated := strings.HasPrefix(stated, "SASL") || strings.HasPrefix(scheme, "SASL")
	useSASL := saslStated || own.Has(clientsec.IsSASL)
	if !useTLS && !useSASL {
		return nil, nil
	}
	s[clientsec.Protocol] = clientsec.ProtocolOf(useTLS, useSASL)
	if !useTLS && !saslStated && (strings.EqualFold(s[clientsec.Mechanism], clientsec.Plain) || s[clientsec.Token]+s[clientsec.TokenURL] != "") {
		return nil, advisedf("the password or token would be sent unencrypted; add --tls, or confirm by writing the brokers as SASL_PLAINTEXT://HOST:PORT")
	}
	return s, nil
}

func (f *securityFlags) ownSettings() clientsec.Settings {
	own := clientsec.Settings{}
	for _, s := range settingFlags {
		if value := f.value(s.name); value != "" && s.isFile {
			own.SetFile(s.setting, value)
		} else if value != "" {
			own[s.setting] = value
		}
	}
	if token := f.env(tokenEnv); token != "" && own[clientsec.TokenURL] == "" {
		own[clientsec.Token] = token
	}
	// A token takes precedence over a user, unless only the user is on the command line.
	if f.flags.Changed("sasl-user") && !f.flags.Changed("sasl-token-file") {
		delete(own, clientsec.Token)
		delete(own, clientsec.TokenURL)
	}
	return own
}

// addPassword completes settings that have a user and no password, from the environment or a prompt.
// It reports whether they lack nothing then.
func (f *securityFlags) addPassword(s clientsec.Settings) (complete bool, err error) {
	user := s[clientsec.Username]
	if user == "" || !strings.HasPrefix(s[clientsec.Protocol], "SASL") ||
		s[clientsec.Password]+s[clientsec.PasswordFile]+s[clientsec.JAASConfig]+s[clientsec.Token]+s[clientsec.TokenURL] != "" {
		return true, nil
	}
	password, _ := f.p.getenv(passwordEnv)
	if in, ok := f.p.Stdin.(*os.File); password == "" && !f.noPrompt && ok && term.IsTerminal(int(in.Fd())) {
		password, err = f.p.promptSecret(in, "Password of "+safeText(user)+": ")
	}
	if password != "" {
		s[clientsec.Password] = password
	}
	return password != "", err
}

// security returns what the settings describe, after completing them with the password.
func (f *securityFlags) security(s clientsec.Settings) (*clientsec.Security, error) {
	if strings.HasPrefix(s[clientsec.Protocol], "SASL") && !hasLogin(s) {
		return nil, advisedf("%s needs credentials; %s", s[clientsec.Protocol], loginAdvice)
	}
	if complete, err := f.addPassword(s); err != nil {
		return nil, err
	} else if !complete {
		return nil, advisedf("there is no password for user %q; set $%s, give --sasl-password-file, or run the command on a terminal", s[clientsec.Username], passwordEnv)
	}
	security, err := clientsec.New(s)
	if err != nil {
		return nil, err
	}
	for _, warning := range security.Warnings() {
		fmt.Fprintf(f.p.Stderr, "warning: %s\n", warning)
	}
	return security, nil
}

func hasLogin(s clientsec.Settings) bool {
	return s[clientsec.Username]+s[clientsec.JAASConfig]+s[clientsec.Token]+s[clientsec.TokenURL] != ""
}
