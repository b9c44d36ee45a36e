package services

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/registry"
	"github.com/moldau/moldau/internal/security/certs"
	"github.com/moldau/moldau/internal/security/clientsec"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

// securedFollower starts two instances with HTTPS and a login, whose own user has only the documented
// rights. It returns a client of the one that forwards.
func securedFollower(t *testing.T, opts ...embedded.Option) registryClient {
	cluster := testcluster.Start(t, append(opts, embedded.User("registry", "registry"),
		embedded.Allow("registry", "topic:_schemas", "Create", "Read", "Write", "DescribeConfigs"),
		embedded.Allow("registry", "group:schema-registry", "Read"),
		embedded.Allow("registry", "transactional-id:moldau-registry-_schemas", "Write"))...)
	authority, err := certs.NewAuthority("test")
	cluster.Must(err)
	pair, err := authority.Issue(certs.Request{Subject: pkix.Name{CommonName: "registry"}, Hosts: []string{"127.0.0.1"}})
	cluster.Must(err)
	security, err := clientsec.New(cluster.ClientProperties("registry"))
	cluster.Must(err)
	dir := t.TempDir()
	cfg := registry.Config{Client: cluster.ClientOptions("registry"), CertFile: filepath.Join(dir, "cert"), KeyFile: filepath.Join(dir, "key"), PeerCAFile: filepath.Join(dir, "ca")}
	cluster.Must(errors.Join(os.WriteFile(cfg.CertFile, pair.Certificate, 0o600), os.WriteFile(cfg.KeyFile, pair.Key, 0o600), os.WriteFile(cfg.PeerCAFile, authority.Pair().Certificate, 0o600)))
	cfg.Authenticator, err = httpserver.NewAuthenticator(httpserver.AuthConfig{Client: []kgo.Opt{kgo.SeedBrokers(cluster.Addrs()...)}, Security: security, Logger: testLogger(t)})
	cluster.Must(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority.Pair().Certificate)
	start := func() registryClient {
		_, c := startInstance(t, cfg)
		c.http.Transport.(*http.Transport).TLSClientConfig = &tls.Config{RootCAs: roots}
		return c.as("registry")
	}
	start().await("GET /metrics", "moldau_registry_writer 1")
	awaitMembers(t, cluster.As("registry"), registry.DefaultGroup, 1)
	return start()
}

func TestACLsOfTopicsGuardSubjects(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		admin := securedFollower(t,
			embedded.User("writer", "writer"), embedded.Allow("writer", "topic:orders", "Write"), embedded.Allow("writer", "topic:common_*", "Describe"),
			embedded.User("reader", "reader"), embedded.Allow("reader", "topic:orders", "Read"),
			embedded.User("owner", "owner"), embedded.Allow("owner", "topic:orders", "All"), embedded.Allow("owner", "topic:_.*", "Describe"))
		writer, reader, owner := admin.as("writer"), admin.as("reader"), admin.as("owner")
		forbidden := errorCode(40301)
		admin.expect("POST /subjects/secret-value/versions "+schemaBody(`"string"`), hasID(1))
		admin.expect("POST /subjects/common%2Faddress/versions "+schemaBody(addressSchema), hasID(2))
		admin.expect("GET /metrics", "moldau_registry_writer 0")
		admin.as("").expect("GET /subjects", "401")
		admin.as("").expect("GET /metrics", "401")
		admin.as("").expect("GET /readyz", "200")

		writer.expect("POST /subjects/orders-value/versions "+schemaBody(order1), hasID(3)) // the topic does not exist
		writer.expect("POST /subjects/common%2Faddress/versions "+schemaBody(addressSchema), hasID(2))
		writer.expect("POST /subjects/orders-key/versions "+schemaBody(avroRecord("K", "a:Address"), refersTo("common/address", 1)), hasID(4))
		writer.expect("POST /subjects/orders-key/versions "+schemaBody(order1, refersTo("secret-value", 1)), forbidden)
		writer.expect("POST /subjects/orders-value/versions?force=true "+schemaBody(order3), forbidden, "AlterConfigs")
		reader.expect("POST /subjects/orders-value/versions "+schemaBody(order2), forbidden, `needs Write on topic \"orders\"`)
		reader.expect("GET /schemas/ids/3", "Order")
		reader.expect("GET /schemas/ids/4?format=resolved", forbidden)
		retyped := "POST /compatibility/subjects/orders-key/versions?verbose=true " + schemaBody(strings.Replace(avroRecord("K", "a:Address"), `"Address"`, avroRecord("Address", "city:int"), 1))
		writer.expect(retyped, `"is_compatible":false`, "TYPE_MISMATCH")
		reader.expect(retyped, `"is_compatible":false`, "needs Describe", "!TYPE_MISMATCH", "!string")
		reader.expect("GET /subjects", `=["orders-key","orders-value"]`)
		reader.expect("GET /config", "BACKWARD")
		for _, change := range []string{"DELETE /subjects/orders-value", "DELETE /subjects/orders-value/versions/1", `PUT /config/orders-value {}`, `PUT /mode/orders-value {"mode":"READONLY"}`} {
			writer.expect(change, forbidden)
		}

		owner.expect(`PUT /config/:.x:orders {"alias":":.:secret-value"}`, forbidden)
		owner.expect(`PUT /config/orders {"ALIAS":"secret-value"}`, forbidden)
		owner.expect(`PUT /config/:.x:orders {"alias":":.:orders-value"}`, "200")
		admin.expect(`PUT /config/:.x:orders {"alias":":.:secret-value"}`, "200")
		owner.expect(`PUT /config/:.x:orders {"compatibility":"FULL"}`, "200")
		owner.expect("GET /schemas?subjectPrefix=:*:&aliases=true&deleted=true", "Order", "!secret", "!city")
		owner.expect("GET /schemas/guids/095d71cf-1255-6b9d-5e33-0ad575b3df5d/ids", "=[]")
		for _, request := range []string{
			"GET /schemas/ids/1", "GET /schemas/ids/1/schema?subject=orders-value", "GET /schemas/ids/1/subjects", "GET /schemas/ids/1/versions",
			"GET /schemas/guids/095d71cf-1255-6b9d-5e33-0ad575b3df5d", "GET /subjects/:.x:orders/versions/1", "GET /subjects/missing/versions",
			"GET /subjects/secret-value/versions", "GET /subjects/secret-value/versions/1/schema", "GET /subjects/secret-value/versions/1/referencedby",
			"GET /subjects/secret-value/metadata", "POST /subjects/secret-value " + schemaBody(`"string"`), "POST /subjects/secret-value/versions " + schemaBody(`"string"`),
			"POST /subjects/secret-value/versions/1/tags {}", "POST /compatibility/subjects/secret-value/versions " + schemaBody(order1),
			"GET /config/secret-value", "GET /mode/secret-value", "DELETE /config/secret-value", "DELETE /mode/secret-value", "DELETE /subjects/secret-value",
			"PUT /config {}", "PUT /config/:.x: {}", "DELETE /mode", `PUT /mode/orders-value?force=true {"mode":"IMPORT"}`, "DELETE /contexts/.x",
		} {
			owner.expect(request, forbidden)
		}
		admin.expect(`PUT /mode/orders-value?force=true {"mode":"IMPORT"}`, "200")
		owner.expect("POST /subjects/orders-value/versions "+schemaBody(order2, `"id":2147483647`), forbidden)
		owner.expect("POST /subjects/orders-value/versions "+schemaBody(order2, `"id":1`), forbidden) // or it could guess the schema of an id
		owner.expect("DELETE /subjects/orders-value", "=[1]")

		// This name is guarded by the topic _.x_secret, and must not lead to the subject at its end.
		admin.expect("POST /subjects/:.x:secret-value/versions "+schemaBody(addressSchema), "200")
		owner.expect("GET /subjects/:.::.::.x:secret-value/versions/1", errorCode(40401))
	})
}
