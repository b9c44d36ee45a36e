package services

import (
	"encoding/base64"
	"encoding/hex"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/console/api"
	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestRecordRoutesUseOnlySchemasThatTheCallerMayRead(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cluster := securedCluster(t, []string{"eve"}, embedded.Topic("own", 1), embedded.Allow("eve", "topic:own", "Read", "Write"))
		withoutLogin := testcluster.Start(t, embedded.SchemaRegistry()).SchemaRegistryURL()
		as := func(user string) *session {
			s := newSession(t, api.Config{RegistryURLs: []string{withoutLogin}}, user, cluster.ClientOptions(user)...)
			s.caller.Transport, s.caller.Anonymous = http.DefaultTransport, http.DefaultTransport
			return s
		}
		root, eve := as("root"), as("eve")
		registry := schemaClient(withoutLogin)
		register := func(subject, name, field string, references ...sr.SchemaReference) sr.SubjectSchema {
			text := `{"type":"record","name":"` + name + `","fields":[` + field + `]}`
			registered, err := registry.CreateSchema(t.Context(), subject, sr.Schema{Schema: text, References: references})
			root.Must(err)
			return registered
		}
		pay := register("payroll-value", "Pay", `{"name":"salary","type":"int","default":1}`)
		register("own-value", "Own", `{"name":"mine","type":"int","default":1}`)
		register("own-key", "Outer", `{"name":"pay","type":"Pay","default":{}}`, sr.SchemaReference{Name: "Pay", Subject: "payroll-value", Version: 1})
		root.Must(registry.SetCompatibility(t.Context(), sr.SetCompatibility{Level: sr.CompatNone, Alias: "payroll-value"}, "own")[0].Err)

		for _, choice := range []string{`{"subject":"payroll-value"}`, `{"id":1}`, `{"subject":"own"}`, `{"subject":"own-key"}`, `{"subject":"missing"}`} {
			eve.want(403, "POST /topics/own/records", `{"value":{},"value_schema":`+choice+`}`).says("DESCRIBE on the topic").omits("salary")
		}
		eve.want(200, "POST /topics/own/records", `{"value":{},"value_schema":{}}`)
		guid, err := hex.DecodeString("01" + strings.ReplaceAll(pay.GUID, "-", ""))
		root.Must(err)
		for _, prefix := range [][]byte{schema.AppendID(nil, pay.ID), guid} {
			eve.want(200, "POST /topics/own/records", `{"value_base64":"`+base64.StdEncoding.EncodeToString(append(prefix, 2))+`"}`)
		}
		as("eve").until("/topics/own/records?from=oldest", "records/2/offset", "2").says("mine").says("DESCRIBE on the topic").omits("salary")
		root.until("/topics/own/records?from=oldest", "records/2/value/format", `"avro"`).says("salary")
	})
}
