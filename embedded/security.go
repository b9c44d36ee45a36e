package embedded

import (
	"context"
	"crypto/rand"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/security/auth/jaas"
	"github.com/moldau/moldau/internal/security/certs"
	"github.com/moldau/moldau/internal/security/clientsec"
)

// TLS encrypts the clients' connections, with a certificate from a new authority.
// [Cluster.ClientOptions] and [Cluster.ClientProperties] trust it.
func TLS() Option {
	return Option{func(o *options) error {
		o.tls = true
		return nil
	}}
}

// User adds a user, and makes all clients log in. The user can do that by SCRAM-SHA-512,
// SCRAM-SHA-256 and PLAIN. Without [Allow], every user may do everything.
func User(name, password string) Option {
	return Option{func(o *options) error {
		if name == "" || name == ownUser || password == "" {
			return fmt.Errorf("User(%q): give a name other than %q, and a password", name, ownUser)
		}
		o.passwords[name] = password
		return nil
	}}
}

// Allow adds ACLs for a user, and turns authorization on: what no ACL allows is denied. The resource
// is "cluster", or "topic:", "group:" or "transactional-id:" and a name, which is a prefix if it ends
// in "*". The operations are Kafka's, such as "Read", "Write" and "All".
func Allow(user, resource string, operations ...string) Option {
	return Option{func(o *options) error {
		rule := kmsg.CreateACLsRequestCreation{Principal: "User:" + user, Host: "*", PermissionType: kmsg.ACLPermissionTypeAllow}
		if !setResource(&rule, resource) || user == "" || len(operations) == 0 {
			return fmt.Errorf("Allow(%q, %q): give a user, a resource such as topic:NAME, group:PREFIX* or cluster, and operations", user, resource)
		}
		for _, name := range operations {
			if rule.Operation, _ = kmsg.ParseACLOperation(name); rule.Operation <= kmsg.ACLOperationAny {
				return fmt.Errorf("Allow(%q, %q): %q is not an operation, such as Read, Write, Create or Describe", user, resource, name)
			}
			o.rules = append(o.rules, rule)
		}
		return nil
	}}
}

func setResource(rule *kmsg.CreateACLsRequestCreation, resource string) (valid bool) {
	if resource == "cluster" {
		resource = "cluster:kafka-cluster"
	}
	kind, name, _ := strings.Cut(resource, ":")
	rule.ResourceType, _ = kmsg.ParseACLResourceType(kind)
	rule.ResourceName, rule.ResourcePatternType = name, kmsg.ACLResourcePatternTypeLiteral
	if prefix, ok := strings.CutSuffix(name, "*"); ok && prefix != "" {
		rule.ResourceName, rule.ResourcePatternType = prefix, kmsg.ACLResourcePatternTypePrefixed
	}
	return rule.ResourceType > kmsg.ACLResourceTypeAny && name != ""
}

// ClientOptions returns the options of a franz-go client: the cluster's addresses, [TLS], and the
// login of a [User], unless user is "". It panics if there is no such user.
func (c *Cluster) ClientOptions(user string) []kgo.Opt {
	security, err := clientsec.New(c.ClientProperties(user))
	if err != nil {
		panic(wrap(err)) // the cluster has made these settings itself
	}
	return slices.Clip(append(security.Options(), kgo.SeedBrokers(c.Addrs()...)))
}

// ClientProperties is [Cluster.ClientOptions] as settings of Kafka's Java client, which a Connect
// worker takes too. They name no files.
func (c *Cluster) ClientProperties(user string) map[string]string {
	properties := map[string]string{
		"bootstrap.servers": strings.Join(c.Addrs(), ","),
		clientsec.Protocol:  clientsec.ProtocolOf(c.authority != "", user != ""),
	}
	if c.authority != "" {
		properties["ssl.truststore.type"], properties["ssl.truststore.certificates"] = "PEM", c.authority
	}
	if password, known := c.passwords[user]; known {
		properties[clientsec.Mechanism] = clientsec.Scram512
		properties[clientsec.JAASConfig] = fmt.Sprintf("%s required username=%s password=%s;", jaas.ScramModule, jaas.Quote(user), jaas.Quote(password))
	} else if user != "" {
		panic(wrap(fmt.Errorf("there is no user %q; add one with the option User", user)))
	}
	return properties
}

// A secured cluster has a second listener, for its nodes and for its own checks. On it, a super user
// with a random password gets in however Config has set up the listener for clients.
const (
	ownListener = "EMBEDDED"
	ownUser     = "moldau-embedded"

	protocolMap = "listener.security.protocol.map"
	authorizer  = "authorizer.class.name"
)

// setting returns the value that Config has given a setting, or "".
func (o *options) setting(name string) (value string) {
	for _, e := range o.settings {
		if e.Name == name {
			value = e.Value
		}
	}
	return value
}

func (o *options) secured() bool {
	protocols := strings.ToUpper(o.setting(protocolMap))
	return o.tls || len(o.passwords)+len(o.rules) > 0 || o.setting(authorizer) != "" || strings.Contains(protocols, "SSL") || strings.Contains(protocols, "SASL")
}

// secure adds the settings of a secured cluster to its nodes.
func (c *Cluster) secure(o *options) (err error) {
	defaults, err := c.securityDefaults(o)
	if err != nil {
		return err
	}
	password, listener := rand.Text(), clientsec.ProtocolOf(o.tls, len(o.passwords) > 0)
	c.inner.Settings = append(c.inner.Settings, defaults...)
	c.own, c.passwords = new(clientsec.Security).AsUser(clientsec.Plain, ownUser, password), o.passwords
	protocols := strings.TrimRight(o.setting(protocolMap), ", ")
	if protocols == "" {
		protocols = "CONTROLLER:PLAINTEXT," + listener + ":" + listener
	}
	prefix := "listener.name." + strings.ToLower(ownListener) + "."
	for _, n := range c.inner.Nodes {
		addr, err := c.inner.ReserveAddr()
		if err != nil {
			return err
		}
		listeners := listener + "://" + n.Addr + "," + ownListener + "://" + addr
		if o.nodes > 1 {
			listeners += ",CONTROLLER://" + n.ControllerAddr
		}
		c.ownAddrs[n.ID] = addr
		n.Settings = slices.Concat(n.Settings, inproc.Settings(
			"listeners", listeners, "inter.broker.listener.name", ownListener, protocolMap, protocols+","+ownListener+":SASL_PLAINTEXT",
			prefix+"sasl.enabled.mechanisms", clientsec.Plain,
			prefix+"plain.sasl.jaas.config", fmt.Sprintf("%s required user_%s=%q;", jaas.PlainModule, ownUser, password),
			"super.users", strings.TrimPrefix(o.setting("super.users")+";User:"+ownUser, ";"),
		))
	}
	return nil
}

// securityDefaults returns the settings of a secured cluster that Config can change.
func (c *Cluster) securityDefaults(o *options) (entries []settings.Entry, err error) {
	add := func(pairs ...string) { entries = append(entries, inproc.Settings(pairs...)...) }
	if len(o.passwords) > 0 {
		add("sasl.enabled.mechanisms", "SCRAM-SHA-512,SCRAM-SHA-256,PLAIN", "sasl.plain.scram.users.enable", "true")
	}
	if len(o.rules) > 0 {
		add(authorizer, "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
	}
	if o.tls {
		authority, err := certs.NewAuthority("Moldau embedded")
		if err != nil {
			return nil, err
		}
		pair, err := authority.Issue(certs.Request{Subject: pkix.Name{CommonName: "localhost"}, Hosts: []string{"localhost", "127.0.0.1"}})
		if err != nil {
			return nil, err
		}
		c.authority, c.registry.pair = string(authority.Pair().Certificate), pair
		add("ssl.keystore.type", "PEM", "ssl.keystore.key", string(pair.Key), "ssl.keystore.certificate.chain", string(pair.Certificate))
	}
	if o.nodes == 1 {
		return entries, nil
	}
	if c.secretDir, err = os.MkdirTemp("", "moldau-embedded-secret-"); err != nil {
		return nil, err
	}
	path := filepath.Join(c.secretDir, "cluster.secret")
	add("cluster.secret.file", path)
	return entries, os.WriteFile(path, []byte(peer.NewSecret().Text()), 0o600)
}

// createUsers returns once each broker knows the users.
func createUsers(ctx context.Context, cl *kgo.Client, passwords map[string]string) error {
	if len(passwords) == 0 {
		return nil
	}
	const iterations = 4096 // Kafka's minimum
	// One request may change only one credential of each user.
	for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		var users []kadm.UpsertSCRAM
		for name, password := range passwords {
			users = append(users, kadm.UpsertSCRAM{User: name, Mechanism: mechanism, Iterations: iterations, Password: password})
		}
		altered, err := kadm.NewClient(cl).AlterUserSCRAMs(ctx, nil, users)
		if err = errors.Join(err, altered.Error()); err != nil {
			return fmt.Errorf("creating users: %w", err)
		}
	}
	return awaitEach(ctx, cl, func(b *kgo.Broker) error {
		resp, err := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest().RequestWith(ctx, b)
		if err != nil {
			return err
		}
		for name := range passwords {
			if !slices.ContainsFunc(resp.Results, func(r kmsg.DescribeUserSCRAMCredentialsResponseResult) bool {
				return r.User == name && len(r.CredentialInfos) == 2
			}) {
				return fmt.Errorf("user %q is not known to every node", name)
			}
		}
		return nil
	})
}

// createRules returns once each broker enforces the rules.
func createRules(ctx context.Context, cl *kgo.Client, rules []kmsg.CreateACLsRequestCreation) error {
	if len(rules) == 0 {
		return nil
	}
	resp, err := (&kmsg.CreateACLsRequest{Creations: rules}).RequestWith(ctx, cl.SeedBrokers()[0])
	if err != nil {
		return fmt.Errorf("creating ACLs: %w", err)
	}
	for i, result := range resp.Results {
		if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
			return fmt.Errorf("Allow(%q) on %q: %w", rules[i].Principal, rules[i].ResourceName, err)
		}
	}
	return awaitEach(ctx, cl, func(b *kgo.Broker) error {
		for _, r := range rules {
			resp, err := (&kmsg.DescribeACLsRequest{
				ResourceType: r.ResourceType, ResourceName: &r.ResourceName, ResourcePatternType: r.ResourcePatternType,
				Principal: &r.Principal, Operation: r.Operation, PermissionType: r.PermissionType,
			}).RequestWith(ctx, b)
			if err != nil || len(resp.Resources) == 0 {
				return errors.Join(errors.New("the ACLs are not known to every node"), err)
			}
		}
		return nil
	})
}
