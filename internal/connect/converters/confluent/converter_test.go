package confluent

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
)

func order() connect.Data {
	return record("shop.Order", "id", of(int64s), int64(123456), "country", of(texts), "CZ", "note", optional(of(texts)), "ring twice", "at", connect.TimestampSchema(), day)
}

func TestSubjects(t *testing.T) {
	const strategies = "io.confluent.kafka.serializers.subject."
	for _, class := range classes {
		for _, c := range [][3]string{{"value", topicName, "t-value"}, {"key", topicName, "t-key"}, {"value", recordName, "shop.Order"}, {"key", topicRecordName, "t-shop.Order"}} {
			r := newRig(t)
			converter := must(open(class, connect.Part(c[0]), urlSetting+"="+r.fake.URL(), c[0]+".subject.name.strategy="+strategies+c[1]))
			must(converter.Encode(t.Context(), "t", order()))
			must(r.registry.Version(t.Context(), c[2], 1))
			converter.Close()
		}
	}
}

func TestTombstones(t *testing.T) {
	r := newRig(t)
	for _, class := range classes {
		c := r.converter(class)
		if b := must(c.Encode(t.Context(), "t", connect.Data{Schema: order().Schema})); b != nil {
			t.Errorf("%s wrote %q", class, b)
		}
		equal(t, class, must(c.Decode(t.Context(), "t", nil)), connect.Data{})
	}
	equal(t, "requests", r.requests.Load(), 0)
}

func TestRecordsCostNoRequestAndFewAllocations(t *testing.T) {
	for _, class := range classes {
		r, d := newRig(t), order()
		c := r.converter(class)
		written := must(c.Encode(t.Context(), "t", d))
		requests := r.requests.Load()
		must(c.Encode(t.Context(), "t", order())) // an equal schema at another address
		writes := testing.AllocsPerRun(100, func() { must(c.Encode(t.Context(), "t", d)) })
		reads := testing.AllocsPerRun(100, func() { must(c.Decode(t.Context(), "t", written)) })
		if writes > 2 || reads > 10 || r.requests.Load() != requests {
			t.Errorf("%s: %v allocations a write, %v a read, and %d requests", class, writes, reads, r.requests.Load()-requests)
		}
	}
}

func TestChosenSchema(t *testing.T) {
	r := newRig(t)
	s := r.register("t-value", avroClass, `{"type":"record","name":"Other","fields":[{"name":"tier","type":["string","null"],"default":"basic"},{"name":"id","type":["null","long"]}]}`)
	narrow, wide := record("R", "id", of(int32s), int32(4)), record("R", "id", of(int32s), int32(4), "extra", of(texts), "x")
	for strict, choice := range map[string]string{"latest": "use.latest.version=true", "id": fmt.Sprint("use.schema.id=", s.ID())} {
		c := r.converter(avroClass, "auto.register.schemas=false", choice)
		_, value := r.inspect(must(c.Encode(t.Context(), "t", narrow)))
		equal(t, choice, value, `{"tier":"basic","id":4}`)
		_, err := c.Encode(t.Context(), "t", wide)
		wantError(t, err, `no field "extra"`)
		_, err = c.Encode(t.Context(), "t", record("R"))
		wantError(t, err, `field "id": the record lacks`)
		_, value = r.inspect(must(r.converter(avroClass, "auto.register.schemas=false", choice, strict+".compatibility.strict=false").Encode(t.Context(), "t", wide)))
		equal(t, choice, value, `{"tier":"basic","id":4}`)
	}
	_, err := r.converter(protobufClass, "auto.register.schemas=false", "use.latest.version=true").Encode(t.Context(), "t", narrow)
	wantError(t, err, "which is for AvroConverter")
}

func TestLatestIsFetchedAgain(t *testing.T) {
	r := newRig(t)
	settings := []string{"auto.register.schemas=false", "use.latest.version=true"}
	never, always := r.converter(jsonClass, settings...), r.converter(jsonClass, append(settings, "latest.cache.ttl.sec=0")...)
	for i, text := range []string{`{"type":"string"}`, `{"type":["string","null"]}`} {
		r.register("t-value", jsonClass, text)
		equal(t, "the id without a TTL", must(never.Encode(t.Context(), "t", connect.Data{Value: "a"}))[4], 1)
		equal(t, "the id with a TTL", must(always.Encode(t.Context(), "t", connect.Data{Value: "a"}))[4], byte(i+1))
	}
	_, err := never.Encode(t.Context(), "t", connect.Data{Value: true})
	wantError(t, err, "not valid under the registered schema")
}

func TestLookup(t *testing.T) {
	r := newRig(t)
	_, err := r.converter(avroClass, "auto.register.schemas=false").Encode(t.Context(), "t", order())
	wantError(t, err, "register the record's schema")
	want := must(r.converter(avroClass).Encode(t.Context(), "t", order()))
	equal(t, "record", string(must(r.converter(avroClass, "auto.register.schemas=false").Encode(t.Context(), "t", order()))), string(want))
}

func TestOnlyErrorsAboutTheRecordAreFinal(t *testing.T) {
	for status, retriable := range map[int64]bool{500: true, 503: true, 429: true, 401: true, 403: true, 404: true, 409: false, 422: false} {
		r, d := newRig(t), order()
		c := r.converter(avroClass)
		r.status.Store(status)
		_, writeErr := c.Encode(t.Context(), "t", d)
		_, readErr := c.Decode(t.Context(), "t", []byte("\x00\x00\x00\x00\x09"))
		if writeErr == nil || readErr == nil || connect.IsRetriable(writeErr) != retriable || connect.IsRetriable(readErr) != retriable {
			t.Errorf("status %d: got %v and %v, want retriable=%v", status, writeErr, readErr, retriable)
		}
		if r.status.Store(0); retriable {
			must(c.Encode(t.Context(), "t", d))
		}
	}
	c := newRig(t).converter(avroClass)
	for b, want := range map[string]string{"\x00\x00\x00\x00\x09": "not found", "{}": "does not start with a schema id"} {
		_, err := c.Decode(t.Context(), "t", []byte(b))
		wantError(t, err, want)
		equal(t, "retriable", connect.IsRetriable(err), false)
	}
}

func TestSchemaIDInAHeader(t *testing.T) {
	c := newRig(t).converter(avroClass)
	b := must(c.Encode(t.Context(), "t", order()))
	d := must(c.DecodeRecord(t.Context(), &kgo.Record{Value: b[5:], Headers: []kgo.RecordHeader{{Key: "__value_schema_id", Value: b[:5]}}}))
	equal(t, "value", d.String(), order().String())
}

func TestPreviewRegistersNothing(t *testing.T) {
	r := newRig(t)
	for _, class := range classes {
		preview := r.converter(class).ForPreview()
		equal(t, class, string(must(preview.Encode(t.Context(), "t", record("R", "n", of(int32s), int32(4))))), `{"n":4}`)
		_, err := preview.Encode(t.Context(), "t", record("R", "n", of(int32s), nil))
		wantError(t, err, "the value is null")
	}
	equal(t, "requests", r.requests.Load(), 0)
}

func TestLoginAndTLS(t *testing.T) {
	logins := make(chan string, 1)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		logins <- r.Header.Get("Authorization") + " " + r.URL.RawQuery
		fmt.Fprint(w, `{"id":1}`)
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	trust := []string{urlSetting + "=" + server.URL, "schema.registry.ssl.truststore.type=PEM", "schema.registry.ssl.truststore.certificates=" + string(ca)}
	withLogin := urlSetting + "=" + strings.Replace(server.URL, "//", "//ann:secret@", 1)
	for settings, want := range map[string]string{
		"basic.auth.credentials.source=USER_INFO basic.auth.user.info=ann:secret": "Basic YW5uOnNlY3JldA== ",
		withLogin: "Basic YW5uOnNlY3JldA== ",
		"bearer.auth.token=abc normalize.schemas=true": "Bearer abc normalize=true",
	} {
		c := must(open(avroClass, connect.PartValue, append(trust, strings.Fields(settings)...)...))
		must(c.Encode(t.Context(), "t", order()))
		equal(t, settings, <-logins, want)
		c.Close()
	}
	_, err := must(open(avroClass, connect.PartValue, withLogin)).Encode(t.Context(), "t", order())
	wantError(t, err, "certificate")
	equal(t, "the error has the password", strings.Contains(fmt.Sprint(err), "secret"), false)
}

func TestInvalidSettings(t *testing.T) {
	for setting, want := range map[string]string{
		urlSetting + "=registry:8081":                    "must be a URL",
		"basic.auth.user.info=ann":                       "user:password",
		"basic.auth.credentials.source=SASL_INHERIT":     "not one of",
		"bearer.auth.issuer.endpoint.url=https://idp":    "does not support",
		"value.subject.name.strategy=com.example.Mine":   "not one of",
		"generalized.sum.type.support=true":              "supports only false",
		"value.schema.id.serializer=a.HeaderSchemaIdSer": "supports only PrefixSchemaIdSerializer",
		"ssl.truststore.location=/ca":                    "start with schema.registry.ssl",
	} {
		_, err := open(avroClass, connect.PartValue, urlSetting+"=http://127.0.0.1:1", setting)
		wantError(t, err, want)
	}
	must(open(avroClass, connect.PartValue, urlSetting+"=http://127.0.0.1:1", "generalized.sum.type.support=FALSE", "schemas.enable=true"))
	_, err := open(avroClass, connect.PartHeader, urlSetting+"=http://127.0.0.1:1")
	wantError(t, err, "not for headers")
}

func BenchmarkConverters(b *testing.B) {
	for _, class := range classes {
		c, d := newRig(b).converter(class), order()
		written := must(c.Encode(b.Context(), "t", d))
		b.Run(class+"/write", func(b *testing.B) {
			for b.ReportAllocs(); b.Loop(); {
				must(c.Encode(b.Context(), "t", d))
			}
		})
		b.Run(class+"/read", func(b *testing.B) {
			for b.ReportAllocs(); b.Loop(); {
				must(c.Decode(b.Context(), "t", written))
			}
		})
	}
}
