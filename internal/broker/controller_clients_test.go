package broker

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// startControllers starts controller-only nodes whose listener has a protocol.
func startControllers(t *testing.T, count int, protocol string, settings ...string) harness {
	h := newHarness(t, slices.Concat(stores{t, t.TempDir()}.secret(), settings, []string{"listener.security.protocol.map", "CONTROLLER:" + protocol})...)
	for id := range count {
		h.AddNode(id+1, config.Roles{Controller: true})
	}
	h.StartNodes(h.Nodes...)
	return h
}

func (h *harness) atController(n *testNode, opts ...kgo.Opt) *kgo.Broker {
	return h.clientAt(n.ControllerAddr, append(opts, kgo.DisableClientMetrics(), kgo.RequestTimeoutOverhead(time.Minute))...).SeedBrokers()[0]
}

func countControllers(ctx context.Context, at *kgo.Broker) (int, error) {
	resp, err := (&kmsg.DescribeClusterRequest{EndpointType: 2}).RequestWith(ctx, at)
	if err != nil {
		return 0, err
	}
	return len(resp.Brokers), kerr.ErrorForCode(resp.ErrorCode)
}

func createAnyACL(ctx context.Context, at *kgo.Broker) error {
	req := &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: acl.Topic, ResourceName: "t", ResourcePatternType: acl.Literal, Principal: "User:a", Host: "*", Operation: acl.Read, PermissionType: acl.Allow,
	}}}
	resp, err := req.RequestWith(ctx, at)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Results[0].ErrorCode)
}

func TestControllerClientsLogInAndObeyACLs(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		h := startControllers(t, 3, "SASL_PLAINTEXT", "controller.listener.clients", "authenticated",
			"authorizer.class.name", config.StandardAuthorizer, "super.users", "User:admin", "sasl.enabled.mechanisms", "PLAIN",
			"sasl.jaas.config", `org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="secret" user_bob="secret";`)
		as := func(user string) kgo.Opt { return kgo.SASL(plain.Auth{User: user, Pass: "secret"}.AsMechanism()) }
		for _, n := range h.Nodes { // two of them forward
			admin, bob := h.atController(n, as("admin")), h.atController(n, as("bob"))
			if count, err := countControllers(t.Context(), admin); count != 3 || err != nil {
				t.Fatalf("node %d lists %d controllers: %v", n.ID, count, err)
			}
			wait.NoError(t, func() error { return createAnyACL(t.Context(), admin) })
			wait.Until(t, "a node that is no voter to be unregistered", func() bool {
				resp, err := (&kmsg.UnregisterControllerRequest{ControllerID: 9}).RequestWith(t.Context(), admin)
				return err == nil && resp.ErrorCode == 0
			})
			wantKafkaError(t, "a change without a rule", createAnyACL(t.Context(), bob), kerr.ClusterAuthorizationFailed)
			_, err := countControllers(t.Context(), bob)
			wantKafkaError(t, "DescribeCluster without a rule", err, kerr.ClusterAuthorizationFailed)
			if controllerAnswers(t, n, kmsg.DescribeCluster) {
				t.Fatal("a client was served without a login")
			}
		}
	})
}

func TestControllerClientsByCertificate(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		ca := newAuthority(t, "ca")
		s := newStores(t, ca, "127.0.0.1")
		h := startControllers(t, 1, "SSL", append(s.settings(), "controller.listener.clients", "authenticated", "ssl.client.auth", "requested",
			"authorizer.class.name", config.StandardAuthorizer, "super.users", "User:CN=first;User:ANONYMOUS")...)
		_, err := countControllers(t.Context(), h.atController(h.Nodes[0], kgo.Dialer(dialTLS(s.open()))))
		wantKafkaError(t, "with a certificate", err, nil)
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(ca.Pair().Certificate)
		anonymous := func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := sockets.Dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return tls.Client(conn, &tls.Config{RootCAs: roots, ServerName: "127.0.0.1"}), nil
		}
		if _, err := countControllers(t.Context(), h.atController(h.Nodes[0], kgo.Dialer(anonymous))); err == nil {
			t.Fatal("a client was served without a certificate")
		}
	})
}

// controllerAnswers reports whether an empty request in any version gets a response, advertised or not.
func controllerAnswers(t *testing.T, n *testNode, key kmsg.Key) bool {
	t.Helper()
	req := key.Request()
	for version := range req.MaxVersion() + 1 {
		conn, err := sockets.Dial(t.Context(), "tcp", n.ControllerAddr)
		if err != nil {
			t.Fatal(err)
		}
		req.SetVersion(version)
		if _, err = conn.Write(new(kmsg.RequestFormatter).AppendRequest(nil, req, 1)); err == nil {
			_, err = io.ReadFull(conn, make([]byte, 4))
		}
		conn.Close()
		if err == nil {
			return true
		}
	}
	return false
}

func TestControllerClientsGetOnlyAdminAPIs(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		h := startControllers(t, 1, "PLAINTEXT", "controller.listener.clients", "anonymous", "authorizer.class.name", config.StandardAuthorizer, "super.users", "User:ANONYMOUS")
		n := h.Nodes[0]
		for _, key := range []kmsg.Key{
			kmsg.Envelope, kmsg.Fetch, kmsg.FetchSnapshot, kmsg.BrokerRegistration, kmsg.BrokerHeartbeat,
			kmsg.AlterPartition, kmsg.AllocateProducerIDs, kmsg.AssignReplicasToDirs, kmsg.Metadata, kmsg.Produce,
		} {
			if controllerAnswers(t, n, key) {
				t.Errorf("%s is served to a client", key.Name())
			}
		}
		advertised, err := (&kmsg.ApiVersionsRequest{NodeID: -1, ClientSoftwareName: "test", ClientSoftwareVersion: "1"}).RequestWith(t.Context(), h.atController(n))
		if err != nil || len(advertised.ApiKeys) == 0 {
			t.Fatalf("%+v, %v", advertised, err)
		}
		for _, api := range advertised.ApiKeys {
			// An empty filter of ACLs is invalid, and closes the connection.
			if key := kmsg.Key(api.ApiKey); key != kmsg.DescribeACLs && !controllerAnswers(t, n, key) {
				t.Errorf("%s is advertised, but not served", key.Name())
			}
		}
		wait.NoError(t, func() error { return createAnyACL(t.Context(), h.atController(n)) })
		for name, value := range map[string]string{"authorizer.class.name": "", "controller.listener.clients": "none"} {
			h.StopNodes(n)
			n.Settings = inproc.Settings(name, value)
			h.StartNodes(n)
			if controllerAnswers(t, n, kmsg.DescribeCluster) {
				t.Errorf("a client is served with %s=%s", name, value)
			}
		}
	})
}

func TestControllerClientsSettingMustApply(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		for want, roles := range map[string]config.Roles{"cannot authenticate a client": {Controller: true}, "controller.listener.enable=true": inproc.Combined} {
			h := newHarness(t)
			n := h.AddNode(1, roles)
			n.Settings = inproc.Settings("controller.listener.clients", "authenticated")
			if _, err := n.Config(); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%+v: %v, want %q", roles, err, want)
			}
		}
	})
}
