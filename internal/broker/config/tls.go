package config

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/security/certs"
)

// TLS is the ssl.* settings as one listener sees them.
type TLS struct {
	Stores     certs.Settings
	ClientAuth tls.ClientAuthType
	Principals certs.Rules // nil if no client certificate is requested
}

// TLSMigration is a step of moving a running quorum from plaintext to TLS on the same ports.
type TLSMigration string

// In both steps a controller listener accepts plaintext as well as TLS.
const (
	MigrationNone    TLSMigration = "none"
	MigrationAccept  TLSMigration = "accept"  // this node still connects in plaintext
	MigrationConnect TLSMigration = "connect" // this node connects with TLS
)

const (
	clientAuthSetting = "ssl.client.auth"
	migrationSetting  = "controller.tls.migration"
)

// tlsSettings have no Valid, because a value that no listener uses must not stop the start.
var tlsSettings = []Setting{
	{Name: migrationSetting, Type: String, Default: "none", Valid: oneOf("none", "accept", "connect"), Ours: true,
		Doc: "For moving a running quorum to TLS. With accept and connect, a TLS controller listener also accepts plaintext. With accept, this node still connects to controllers in plaintext."},
	{Name: "ssl.certificate.location", Type: String, NoValue: true, Ours: true,
		Doc: "A PEM file with the certificate chain for ssl.key.location. Reloaded when it changes."},
	{Name: "ssl.cipher.suites", Type: List, Default: "", Mode: ClusterWide, Fixed: true,
		Doc: "The allowed cipher suites, by their standard names. Empty means Go's defaults."},
	{Name: clientAuthSetting, Type: String, Default: "none", Mode: ClusterWide, Fixed: true,
		Doc: "Whether clients present a certificate: required, requested or none. A SASL_SSL listener obeys only the form with its listener.name. prefix."},
	{Name: "ssl.enabled.protocols", Type: List, Default: "TLSv1.2,TLSv1.3", Mode: ClusterWide, Fixed: true,
		Doc: "The allowed versions of TLS. Versions before TLSv1.2 are never used."},
	{Name: "ssl.endpoint.identification.algorithm", Type: String, Default: "https", Mode: ClusterWide, Fixed: true,
		Doc: "With https, this node checks that another node's certificate names the host that it connected to. An empty value skips that check."},
	{Name: "ssl.key.location", Type: String, NoValue: true, Ours: true,
		Doc: "A PEM file with the private key, as an alternative to ssl.keystore.location. Reloaded when it changes."},
	{Name: "ssl.key.password", Type: Password, NoValue: true, Mode: ClusterWide, Fixed: true,
		Doc: "The password of an encrypted PEM key, or of the key in a JKS store if it differs from the store's."},
	{Name: "ssl.keystore.certificate.chain", Type: Password, NoValue: true, Mode: ClusterWide, Fixed: true,
		Doc: "The certificate chain for ssl.keystore.key, as PEM text."},
	{Name: "ssl.keystore.key", Type: Password, NoValue: true, Mode: ClusterWide, Fixed: true,
		Doc: "The private key as PEM text, as an alternative to ssl.keystore.location."},
	{Name: "ssl.keystore.location", Type: String, NoValue: true, Mode: ClusterWide, Fixed: true,
		Doc: "The file with this node's private key and certificate chain. Reloaded when it changes."},
	{Name: "ssl.keystore.password", Type: Password, NoValue: true, Mode: ClusterWide, Fixed: true,
		Doc: "The password of a JKS or PKCS12 key store."},
	{Name: "ssl.keystore.type", Type: String, Default: "JKS", Mode: ClusterWide, Fixed: true,
		Doc: "JKS, PKCS12 or PEM. The format is recognized from the file's content, whichever of these is set."},
	{Name: "ssl.principal.mapping.rules", Type: String, Default: "DEFAULT",
		Doc: "How the subject of a client certificate becomes a user name: a list of RULE:pattern/replacement/ and DEFAULT, of which the first match applies."},
	{Name: "ssl.truststore.certificates", Type: Password, NoValue: true, Mode: ClusterWide, Fixed: true,
		Doc: "The trusted certificates as PEM text, as an alternative to ssl.truststore.location."},
	{Name: "ssl.truststore.location", Type: String, NoValue: true, Mode: ClusterWide, Fixed: true,
		Doc: "The file with the certificates that clients and other nodes are verified against. Reloaded when it changes."},
	{Name: "ssl.truststore.password", Type: Password, NoValue: true, Mode: ClusterWide, Fixed: true,
		Doc: "The password of a JKS or PKCS12 trust store."},
	{Name: "ssl.truststore.type", Type: String, Default: "JKS", Mode: ClusterWide, Fixed: true,
		Doc: "JKS, PKCS12 or PEM. The format is recognized from the file's content, whichever of these is set."},
}

func isTLSSetting(name string) bool {
	if rest, ok := listenerOverride(name); ok {
		name = rest
	}
	return strings.HasPrefix(name, "ssl.") && brokerByName[name] != nil
}

// errTLSDynamic answers Kafka's way of reloading a store, which is to alter its setting.
func errTLSDynamic(name string) error {
	return fmt.Errorf("%s cannot be set dynamically, and reloading does not need it: replace the key store or trust store file at its "+
		"configured path, and new connections use it within a second; to change a path or password, edit the configuration file and restart the broker", name)
}

// ControllerListenerName returns the listener whose protocol and ssl.* settings this node uses to
// connect to controllers, or "" if none is named.
func (b *Broker) ControllerListenerName() string {
	if names := upper(b.values.list("controller.listener.names")); len(names) > 0 {
		return names[0]
	}
	return ""
}

// OpenListeners returns the listeners that this node opens.
func (b *Broker) OpenListeners() []Listener {
	if b.Lone() {
		return b.Listeners
	}
	return slices.Concat(b.Listeners, b.ControllerListeners)
}

func ownName(listener, name string) string {
	return listenerPrefix + strings.ToLower(listener) + "." + name
}

// nameFor returns the name under which a listener gets a setting.
func (b *Broker) nameFor(listener, name string) string {
	if own := ownName(listener, name); b.values.explicit(own) {
		return own
	}
	return name
}

// resolveTLS fills TLS. It loads the stores once, so that checking a configuration finds their errors.
func (b *Broker) resolveTLS() error {
	b.TLSMigration = TLSMigration(b.values.str(migrationSetting))
	b.TLS = make(map[string]*TLS)
	served := make(map[string]bool)
	if name := b.ControllerListenerName(); name != "" && !b.Lone() {
		served[name] = false
	}
	for _, l := range b.OpenListeners() {
		served[l.Name] = true
	}
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(served)) {
		if b.Protocol(name).TLS() {
			errs = append(errs, b.resolveListenerTLS(name, served[name]))
		}
	}
	b.noteUnusedTLS()
	return cmp.Or(errors.Join(errs...), errors.Join(b.checkClientAuthApplies(served), b.checkMigration()))
}

func (b *Broker) resolveListenerTLS(listener string, served bool) error {
	v := b.values.forListener(listener)
	t := &TLS{Stores: certs.FromProperties(func(name string) (string, bool) { text, ok := v.merged[name]; return text, ok })}
	b.TLS[listener] = t
	if name := b.nameFor(listener, "ssl.engine.factory.class"); !slices.Contains([]string{"", defaultEngineFactory}, strings.TrimSpace(b.values.merged[name])) {
		return b.problem(name, "Java classes cannot be loaded, so its checks would not apply; delete the line to use the built-in TLS")
	}
	if served && !t.Stores.HasKey() {
		return b.problem("listeners", "the listener %s uses %s, but has no certificate; set ssl.keystore.location, or ssl.certificate.location and ssl.key.location",
			listener, b.Protocol(listener))
	}
	source, err := certs.Open(t.Stores, nil)
	if err != nil {
		return fmt.Errorf("listener %s: %w", listener, err)
	}
	for _, warning := range source.Warnings() {
		b.Warnings = append(b.Warnings, fmt.Sprintf("listener %s: %s", listener, warning))
	}
	if !served {
		return nil
	}
	return b.resolveClientAuth(listener, t)
}

const defaultEngineFactory = "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"

// clientAuth returns ssl.client.auth of a listener in lower case, and the name that gives it. A
// SASL_SSL listener ignores the name without its prefix (KIP-684).
func (b *Broker) clientAuth(listener string) (mode, name string) {
	name = b.nameFor(listener, clientAuthSetting)
	if b.Protocol(listener) != SSL && name == clientAuthSetting {
		return "none", name
	}
	return clientAuthMode(b.values.merged[name]), name
}

func clientAuthMode(text string) string {
	return cmp.Or(strings.ToLower(strings.TrimSpace(text)), "none")
}

func (b *Broker) resolveClientAuth(listener string, t *TLS) (err error) {
	mode, name := b.clientAuth(listener)
	switch mode {
	case "none":
		if name == clientAuthSetting && clientAuthMode(b.values.merged[name]) != "none" {
			b.Warnings = append(b.Warnings, b.problem(name, "it does not apply to the SASL_SSL listener %s; to ask for client certificates there, set %s",
				listener, ownName(listener, name)).Error())
		}
		return nil
	case "requested":
		t.ClientAuth = tls.VerifyClientCertIfGiven
	case "required":
		t.ClientAuth = tls.RequireAndVerifyClientCert
	default:
		return b.problem(name, "it must be required, requested or none")
	}
	if !t.Stores.HasTrust() {
		return b.problem(name, "the listener %s has no trust store, so a certificate from any public authority would be accepted; set ssl.truststore.location", listener)
	}
	if b.Protocol(listener) == SSL { // with SASL, resolving that checks it
		if err := b.saslScope(listener, "").checkClass("principal.builder.class", "authenticator.DefaultKafkaPrincipalBuilder"); err != nil {
			return err
		}
	}
	name = b.nameFor(listener, "ssl.principal.mapping.rules")
	if t.Principals, err = certs.ParseRules(cmp.Or(b.values.merged[name], "DEFAULT")); err != nil {
		return b.problem(name, "%v", err)
	}
	return nil
}

// checkClientAuthApplies rejects a demand for client certificates that nothing enforces. A file may
// be shared between roles, so a listener that only other nodes open is not judged.
func (b *Broker) checkClientAuthApplies(served map[string]bool) error {
	for _, name := range slices.Sorted(maps.Keys(b.values.merged)) {
		if rest, _ := listenerOverride(name); rest != clientAuthSetting && name != clientAuthSetting || clientAuthMode(b.values.merged[name]) == "none" {
			continue
		}
		listener := strings.ToUpper(strings.TrimSuffix(strings.TrimPrefix(name, listenerPrefix), "."+clientAuthSetting))
		protocol, known := b.protocols[listener]
		switch {
		case name == clientAuthSetting && b.Roles.Broker && len(b.TLS) == 0:
			return b.problem(name, "no listener uses TLS, so clients would not be authenticated; use an SSL listener, or delete the line")
		case name == clientAuthSetting:
		case !known:
			return b.problem(name, "there is no listener %s, so the setting would not be enforced; correct the name, or delete the line", listener)
		case served[listener] && !protocol.TLS():
			return b.problem(name, "the listener %s uses %s, so clients would present no certificate; use SSL or SASL_SSL, or delete the line", listener, protocol)
		}
	}
	return nil
}

func (b *Broker) checkMigration() error {
	switch {
	case b.TLSMigration == MigrationNone || b.Lone():
	case b.TLS[b.ControllerListenerName()] == nil:
		return b.problem(migrationSetting, "the controller listener does not use TLS; map it to SSL in listener.security.protocol.map")
	default:
		b.Warnings = append(b.Warnings, b.problem(migrationSetting, "plaintext is still allowed between nodes and controllers; "+
			"finish the migration and delete the line").Error())
	}
	return nil
}

// noteUnusedTLS makes WithoutEffect list exactly the ssl.* settings that no listener reads.
func (b *Broker) noteUnusedTLS() {
	b.WithoutEffect = slices.DeleteFunc(b.WithoutEffect, isTLSSetting)
	for name := range b.values.static {
		if !isTLSSetting(name) {
			continue
		}
		used := false
		for listener := range b.TLS {
			used = used || strings.HasPrefix(name, "ssl.") || strings.HasPrefix(name, ownName(listener, ""))
		}
		if !used {
			b.WithoutEffect = append(b.WithoutEffect, name)
		}
	}
	slices.Sort(b.WithoutEffect)
}
