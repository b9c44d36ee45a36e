package broker_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestRejectionsQuoteOnlySchemasThatTheProducerMayRead(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		opts := []embedded.Option{
			embedded.SchemaRegistry(), embedded.User("root", "root"), embedded.User("eve", "eve"),
			embedded.Allow("root", "topic:*", "All"), embedded.Allow("eve", "topic:own-*", "Write"),
		}
		topics := []string{"own-plain", "own-alias", "own-reference", "own-indirect"}
		for _, topic := range topics {
			opts = append(opts, embedded.Topic(topic, 1, "schema.value.validation=payload"))
		}
		cluster := testcluster.Start(t, opts...)
		registry, err := sr.NewClient(sr.URLs(cluster.SchemaRegistryURL()), sr.BasicAuth("root", "root"), sr.HTTPClient(patientClient(nil)))
		if err != nil {
			t.Fatal(err)
		}
		register := func(subject, text, refersTo string) int {
			s := sr.Schema{Type: sr.TypeJSON, Schema: text}
			if refersTo != "" {
				s.References = []sr.SchemaReference{{Name: refersTo, Subject: refersTo, Version: 1}}
			}
			id, err := registry.RegisterSchema(t.Context(), subject, s, -1, -1)
			if err != nil {
				t.Fatal(err)
			}
			return id
		}
		alias := func(subject string) {
			if err := registry.SetCompatibility(t.Context(), sr.SetCompatibility{Level: sr.CompatNone, Alias: "payroll-value"}, subject)[0].Err; err != nil {
				t.Fatal(err)
			}
		}
		register("own-part", `{}`, "")
		ids := map[string]int{
			"own-plain":     register("own-plain-value", `{"required":["salary"],"title":"plain"}`, ""),
			"own-alias":     register("payroll-value", `{"required":["salary"]}`, ""),
			"own-reference": register("own-reference-value", `{"$ref":"payroll-value"}`, "payroll-value"),
			"own-indirect":  register("own-indirect-value", `{"$ref":"own-part"}`, "own-part"),
		}
		alias("own-alias-value")
		alias("own-part")

		for _, user := range []string{"root", "eve"} {
			producer := cluster.As(user).Client
			for _, topic := range topics {
				err := writeChecked(t, producer, kgo.Record{Topic: topic, Value: append(schema.AppendID(nil, ids[topic]), "{}"...)})
				if quoted := user == "root" || topic == "own-plain"; !errors.Is(err, kerr.InvalidRecord) || strings.Contains(err.Error(), "salary") != quoted {
					t.Errorf("%s to %s: %v", user, topic, err)
				}
			}
		}
	})
}
