package broker_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/client/admin/records"
	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/serde"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

const orderSchema = `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"note","type":"string"}]}`

func TestBrokerEnforcesContracts(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cluster := testcluster.Start(t, embedded.SchemaRegistry(), embedded.TLS(), embedded.User("shop", "secret"),
			embedded.Topic("by-id", 1, "schema.value.validation=id"), embedded.Topic("by-payload", 1, "schema.value.validation=payload"), embedded.Topic("free", 1))
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM([]byte(cluster.ClientProperties("shop")["ssl.truststore.certificates"]))
		client, err := sr.NewClient(sr.URLs(cluster.SchemaRegistryURL()), sr.BasicAuth("shop", "secret"), sr.HTTPClient(patientClient(&tls.Config{RootCAs: roots})))
		if err != nil {
			t.Fatal(err)
		}
		register := func(subject, text string) *serde.Schema {
			s, err := serde.NewRegistry(client).Register(t.Context(), subject, sr.Schema{Schema: text})
			if err != nil {
				t.Fatal(err)
			}
			return s
		}
		order, other := register("by-id-value", orderSchema), register("other-value", `"string"`)
		register("by-payload-value", orderSchema)
		good, err := order.FromJSON(nil, []byte(`{"id":7,"note":"gift"}`), "")
		if err != nil {
			t.Fatal(err)
		}
		registered, err := client.SchemaByVersion(t.Context(), "by-id-value", 1)
		if err != nil {
			t.Fatal(err)
		}
		byGUID := []kgo.RecordHeader{{Key: schema.ValueHeader, Value: guidPrefix(t, registered.GUID)}}

		producer := cluster.As("shop").Client
		for _, tc := range []struct {
			record kgo.Record
			reason string
		}{
			{kgo.Record{Topic: "free", Value: []byte("text")}, ""},
			{kgo.Record{Topic: "by-id", Value: []byte("text")}, "the value does not start with a schema id"},
			{kgo.Record{Topic: "by-id", Value: good}, ""},
			{kgo.Record{Topic: "by-id", Value: good[:7]}, ""},
			{kgo.Record{Topic: "by-id", Value: other.AppendPrefix(nil)}, "schema id 2, which is not registered under subject by-id-value"},
			{kgo.Record{Topic: "by-id", Value: schema.AppendID(nil, 99)}, "schema id 99, which is not registered"},
			{kgo.Record{Topic: "by-payload", Value: good}, ""},
			{kgo.Record{Topic: "by-payload", Value: good[:7]}, "does not decode with schema id 1"},
			{kgo.Record{Topic: "by-payload", Key: []byte("tombstone")}, ""},
			{kgo.Record{Topic: "by-payload", Value: good[5:], Headers: byGUID}, ""},
			{kgo.Record{Topic: "by-payload", Value: good[7:], Headers: []kgo.RecordHeader{{Key: schema.ValueHeader, Value: good[:7]}}}, "more than a schema id in its header"},
			{kgo.Record{Topic: "by-payload", Value: good[5:7], Headers: byGUID}, "does not decode with schema " + registered.GUID},
		} {
			switch err := writeChecked(t, producer, tc.record); {
			case tc.reason == "" && err != nil:
				t.Errorf("%q to %s: %v", tc.record.Value, tc.record.Topic, err)
			case tc.reason != "" && (!errors.Is(err, kerr.InvalidRecord) || !strings.Contains(err.Error(), tc.reason)):
				t.Errorf("%q to %s: got %v, want INVALID_RECORD: %s", tc.record.Value, tc.record.Topic, err, tc.reason)
			}
		}
	})
}

// writeChecked returns the broker's reason, which franz-go's producer drops. It waits for the registry.
func writeChecked(t *testing.T, client *kgo.Client, record kgo.Record) error {
	for {
		outcomes, err := records.Cluster{Client: client, Metadata: client}.Write(t.Context(), record.Topic, []*kgo.Record{&record})
		if err != nil {
			t.Fatal(err)
		}
		if !errors.Is(outcomes[0].Err, kerr.NotEnoughReplicas) {
			return outcomes[0].Err
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func patientClient(config *tls.Config) *http.Client {
	return &http.Client{Transport: sockets.ForHTTP(&http.Transport{TLSClientConfig: config, DisableKeepAlives: true})}
}

func guidPrefix(t *testing.T, guid string) []byte {
	prefix, err := hex.DecodeString("01" + strings.ReplaceAll(guid, "-", ""))
	if err != nil {
		t.Fatal(err)
	}
	return prefix
}
