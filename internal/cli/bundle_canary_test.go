package cli

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// canary is part of every secret and record. Quoting and URL escaping leave it as it is.
const canary = "Zq7xK9vW2mPt"

// plant puts the canary in the place of each ~.
func plant(text string) string { return strings.ReplaceAll(text, "~", canary) }

// encodings returns the forms in which a secret can be part of a text, in lower case.
func encodings(secret []byte) []string {
	forms := []string{string(secret), hex.EncodeToString(secret), fmt.Sprintf("% x", secret), strings.Trim(fmt.Sprint(secret), "[]")}
	for shift := range 3 {
		aligned := secret[shift:][:(len(secret)-shift)/3*3]
		forms = append(forms, base64.StdEncoding.EncodeToString(aligned), base64.URLEncoding.EncodeToString(aligned))
	}
	for i := range forms {
		forms[i] = strings.ToLower(forms[i])
	}
	return forms
}

func clusterSecret(t *testing.T) string {
	return "cluster.secret.file=" + writeTemp(t, "secret", "moldau-secret-1:"+base64.RawURLEncoding.EncodeToString([]byte(plant("~~~"))[:32]))
}

// carelessConnectors is the response of a worker that masks nothing, as Apache Kafka's.
const carelessConnectors = `{"sink": {
	"info": {"config": {"connector.class": "JdbcSink", "tasks.max": "2", "connection.password": "~", "pin": "~", "database.user": "~",
		"connection.url": "jdbc:postgresql://me:~@db/x?p=~", "oracle.url": "jdbc:oracle:thin:me/~@db", "hook": "https://chat/services/~",
		"database.host": "me:~@db", "headers": "X-Custom: ~", "query": "select * from t where card = '~'", "transforms.a.static.value": "~",
		"producer.override.sasl.jaas.config": "Plain required password='~';", "gcs.keyfile": "{\"private\": \"~\"}"}},
	"status": {"type": "sink", "connector": {"state": "RUNNING"}, "warnings": ["row ~"], "unknown": "~", "tasks": [
		{"id": 0, "state": "FAILED", "trace": "java.sql.SQLException: Key (id)=(~) exists\n\tat ~"},
		{"id": 1, "state": "RUNNING", "progress": {"stalled": true, "waiting": "~", "notice": "~", "last_failure": "~", "snapshots": [{"key": "~"}]}}]}}}`

// serveCarelessly is a Connect worker and a schema registry whose errors repeat the request's login.
func serveCarelessly(w http.ResponseWriter, r *http.Request) {
	const schema = `{"subject": "strict-value", "version": 1, "id": 1, "schemaType": "JSON", "schema": "{\"type\": \"object\", \"additionalProperties\": false}"}`
	body, known := map[string]string{
		"/connectors":                       carelessConnectors,
		"/subjects":                         `["strict-value"]`,
		"/mode":                             `{"mode": "READWRITE"}`,
		"/schemas/ids/1":                    schema,
		"/schemas/ids/1/versions":           `[{"subject": "strict-value", "version": 1}]`,
		"/schemas/ids/1/subjects":           `["strict-value"]`,
		"/subjects/strict-value/versions/1": schema,
	}[r.URL.Path]
	if !known {
		w.WriteHeader(http.StatusInternalServerError)
		body = fmt.Sprintf(`{"error_code": 500, "message": "~-echo %s"}`, r.Header.Get("Authorization"))
	}
	_, _ = io.WriteString(w, plant(body))
}

// secretSettings never has the bare canary as a secret. A node would then mask it everywhere, also in records.
func secretSettings(t *testing.T, server string) []string {
	return append(strings.Fields(plant(`
		bootstrap.admin.user=first bootstrap.admin.password=~-first delegation.token.secret.key=~~~-tokens
		ssl.key.password=~-key ssl.keystore.key=~-b ssl.truststore.password=~-c listener.name.plaintext.ssl.keystore.password=~-d
		remote.storage.access.key.id=~-id remote.storage.secret.access.key=~-s3 remote.storage.session.token=~-session
		console.oidc.client.secret=~-oidc schema.registry.basic.auth.user.info=me:~-registry telemetry.otlp.headers=X-Key=~-otlp
		config.providers=file offsets.topic.replication.factor=1 offsets.topic.num.partitions=1 group.initial.rebalance.delay.ms=0`)),
		clusterSecret(t),
		"schema.registry.url="+server,
		"telemetry.otlp.endpoint="+server+plant("/~"),
		"sasl.oauthbearer.jwks.endpoint.url="+server+plant("/keys?x=~"),
		"sasl.oauthbearer.expected.issuer=${file:"+writeTemp(t, "secret", plant("issuer=~-provided"))+":issuer}")
}

func dialAs(t *testing.T, address, user string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := bundleOptions(address, loginOf(user)).Brokers.Dial(t.Context(), opts...)
	testclient.Must(t, err)
	t.Cleanup(client.Close)
	return client
}

// storeSecrets puts a password, a link's login and a token into the metadata, and returns the token's HMAC.
func storeSecrets(t *testing.T, address string) []byte {
	client := dialAs(t, address, "root")
	adm := kadm.NewClient(client)
	users, err := adm.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: "u", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: canary}})
	testclient.Must(t, err)
	testclient.Must(t, users.Error())

	source := newBundleCluster(t, inproc.Combined)
	source.start(plainLogins...)
	_, err = kadm.NewClient(dialAs(t, source.Nodes[0].Addr, "root")).CreateTopic(t.Context(), 1, 1, nil, "linked")
	testclient.Must(t, err)
	_, err = admin.SendLinkCommand(t.Context(), client.SeedBrokers()[0], linkapi.Command{
		Op: linkapi.OpCreate, Name: "standby",
		Spec:        &linkapi.Spec{Connections: 1, Source: []string{source.Nodes[0].Addr}, Topics: linkapi.Filter{Include: []string{"linked"}}},
		Credentials: &linkapi.Credentials{Source: loginOf("root")},
	})
	testclient.Must(t, err)

	token, err := adm.CreateDelegationToken(t.Context(), kadm.CreateDelegationToken{})
	testclient.Must(t, err)
	return token.HMAC
}

// misuse does what makes a broker log secrets and records, until it has logged them.
func misuse(t *testing.T, c *bundleCluster, address string) {
	ctx, client := t.Context(), dialAs(t, address, "root")
	adm := kadm.NewClient(client)
	_, err := adm.CreateTopic(ctx, 1, 1, nil, "orders")
	testclient.Must(t, err)
	_, err = adm.CreateTopic(ctx, 1, 1, map[string]*string{"schema.value.validation": new("payload")}, "strict")
	testclient.Must(t, err)
	secret := []byte(canary)
	testclient.Must(t, client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Key: secret, Value: secret, Headers: []kgo.RecordHeader{{Key: canary, Value: secret}}}).FirstErr())
	testclient.Must(t, adm.CommitAllOffsets(ctx, "readers", kadm.Offsets{"orders": {0: {Topic: "orders", LeaderEpoch: -1, Metadata: canary}}}))

	untilLogged := func(text string, try func() error) {
		t.Helper()
		wait.NoError(t, func() error {
			if strings.Contains(c.log.String(), plant(text)) {
				return nil
			}
			return fmt.Errorf("%s is not logged yet: %v", text, try())
		})
	}
	unacknowledged := dialAs(t, address, "root", kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	send := func(value string) func() error {
		return func() error {
			return unacknowledged.ProduceSync(ctx, &kgo.Record{Topic: "strict", Value: []byte(plant(value))}).FirstErr()
		}
	}
	untilLogged("~-record", send("\x00\x00\x00\x00\x01"+`{"~-record": 1}`))
	untilLogged("~-echo", send("\x00\x00\x00\x00\x02{}"))
	untilLogged("~-as-user", func() error {
		_, err := bundleOptions(address, loginOf(plant("~-as-user"))).Brokers.Dial(ctx)
		return err
	})
	untilLogged("~-misplaced", func() error {
		_, err := adm.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: new(plant("~-misplaced"))}}, "orders")
		return err
	})
	untilLogged("~-reason", func() error {
		_, err := client.Request(ctx, &kmsg.JoinGroupRequest{
			Group: "joiners", InstanceID: new("one"), SessionTimeoutMillis: 600_000, RebalanceTimeoutMillis: 600_000, Reason: new(plant("bad key ~-reason")),
			ProtocolType: "custom", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p", Metadata: secret}},
		})
		return err
	})
}

// restClient returns a client with a login in its URL.
func restClient(service remote.Service, url string) *remote.REST {
	url = strings.Replace(url, "//", plant("//~:~@"), 1)
	client := &remote.REST{Env: &command.Env{Stderr: io.Discard, Environ: []string{remote.ConnectURLEnv + "=" + url, remote.RegistryURLEnv + "=" + url}}}
	client.Add(new(cobra.Command), service)
	return client
}

// A CPU profile waits for signals, which would stop a virtual clock.
func TestRealBundleHasNoSecretOrRecord(t *testing.T) {
	t.Parallel()
	server := virtual.Server(t, http.HandlerFunc(serveCarelessly))
	c := newBundleCluster(t, controllerOnly, brokerOnly)
	c.start(append(secretSettings(t, server.URL), plainLogins...)...)
	address := c.Nodes[1].Addr
	hmac := storeSecrets(t, address)
	misuse(t, c, address)

	opts := bundleOptions(address, loginOf("root"))
	opts.Connect = restClient(remote.ConnectService, server.URL)
	var err error
	opts.Registry, err = restClient(remote.RegistryService, server.URL).Registry()
	testclient.Must(t, err)
	opts.CPUProfile = time.Millisecond
	u := collectBundle(t, opts)

	for path, text := range u.texts {
		text = strings.ToLower(text)
		for _, form := range append(encodings([]byte(canary)), encodings(hmac)...) {
			if i := strings.Index(text, form); i >= 0 {
				t.Errorf("%s has a secret after %q", path, text[max(0, i-200):i])
			}
		}
	}
	u.has("nodes/1/config.json", "ssl.keystore.key", "User:root")
	u.has("nodes/2/log.jsonl", "acks=0 failed", "authentication failed", "client reason", "cannot ask the schema registry")
	u.has("nodes/2/heap.pprof", "inuse_space")
	u.has("cluster/groups.json", "readers", "joiners")
	u.has("cluster/links.json", "standby")
	u.has("cluster/doctor.json", `connector \"sink\" has 1 failed task`)
	u.has("connect/connectors.json", "JdbcSink", "java.sql.SQLException", "@db/")
	u.has("registry/status.json", "strict-value")
	u.lacks("registry/status.json", "status 500")
	wait.NoError(t, func() error {
		if n := strings.Count(c.log.String(), `debug-bundle\",\"resource\":\"node:1\",\"detail\":\"log`); n != 2 {
			return fmt.Errorf("%d nodes have audited the reading of the controller's log, want both", n)
		}
		return nil
	})
}
