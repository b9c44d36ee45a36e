package confluent

import (
	"fmt"
	"maps"
	"math/big"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/serde"
)

const (
	avroClass     = "AvroConverter"
	protobufClass = "ProtobufConverter"
	jsonClass     = "JsonSchemaConverter"
)

var classes = []string{avroClass, protobufClass, jsonClass}

// A rig is a registry that counts its requests.
type rig struct {
	testing.TB
	fake     *srfake.Registry
	registry *serde.Registry
	requests atomic.Int64
	status   atomic.Int64 // of every response, unless it is 0
}

func newRig(t testing.TB) *rig {
	r := &rig{TB: t, fake: srfake.New()}
	t.Cleanup(r.fake.Close)
	r.fake.Intercept(func(w http.ResponseWriter, _ *http.Request) bool {
		r.requests.Add(1)
		status := int(r.status.Load())
		if status != 0 {
			w.WriteHeader(status)
			fmt.Fprintf(w, `{"error_code":%d,"message":"no"}`, status)
		}
		return status != 0
	})
	r.registry = serde.NewRegistry(must(sr.NewClient(sr.URLs(r.fake.URL()))))
	return r
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// open makes a converter from settings of the form name=value.
func open(class string, part connect.Part, settings ...string) (*converter, error) {
	raw := map[string]string{}
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		raw[name] = value
	}
	all := Plugins()
	p := all[slices.IndexFunc(all, func(p connect.Plugin) bool { return simpleName(p.Class) == class })]
	cfg, err := p.Settings.Parse(raw)
	if err != nil {
		return nil, err
	}
	c, err := p.NewConverter(cfg, part)
	made, _ := c.(*converter)
	return made, err
}

func (r *rig) converter(class string, settings ...string) *converter {
	c := must(open(class, connect.PartValue, append(settings, urlSetting+"="+r.fake.URL())...))
	r.Cleanup(func() { c.Close() })
	return c
}

func (r *rig) register(subject, class, text string, references ...sr.SchemaReference) *serde.Schema {
	kind := map[string]sr.SchemaType{avroClass: sr.TypeAvro, protobufClass: sr.TypeProtobuf, jsonClass: sr.TypeJSON}[class]
	return must(r.registry.Register(r.Context(), subject, sr.Schema{Schema: text, Type: kind, References: references}))
}

// inspect returns the schema of a record, and its value as the format's library reads it.
func (r *rig) inspect(record []byte) (text, value string) {
	s, payload, err := r.registry.Open(r.Context(), "", record)
	text, _ = must(s, err).Source()
	return text, string(must(s.ToJSON(nil, payload)))
}

func wantError(t *testing.T, err error, part string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), part) {
		t.Errorf("got the error %v, want one with %q", err, part)
	}
}

func equal[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s:\n got %v\nwant %v", what, got, want)
	}
}

func of(t connect.Type) *connect.Schema { return &connect.Schema{Type: t} }

func optional(s *connect.Schema) *connect.Schema { s.Optional = true; return s }

func withDefault(s *connect.Schema, v any) *connect.Schema { s.Default = v; return s }

func arrayOf(element *connect.Schema) *connect.Schema {
	return &connect.Schema{Type: connect.TypeArray, Value: element}
}

func mapOf(key, value *connect.Schema) *connect.Schema {
	return &connect.Schema{Type: connect.TypeMap, Key: key, Value: value}
}

func decimal(unscaled int64, scale int) connect.Decimal {
	return connect.Decimal{Unscaled: big.NewInt(unscaled), Scale: scale}
}

// record returns a struct from the name, the schema and the value of each field.
func record(name string, fields ...any) connect.Data {
	s := &connect.Struct{Schema: &connect.Schema{Type: connect.TypeStruct, Name: name}}
	for f := range slices.Chunk(fields, 3) {
		s.Schema.Fields = append(s.Schema.Fields, connect.Field{Name: f[0].(string), Schema: f[1].(*connect.Schema)})
		s.Values = append(s.Values, f[2])
	}
	return connect.Data{Schema: s.Schema, Value: s}
}

// show describes a schema in one line, without the packages of Kafka and Confluent.
func show(s *connect.Schema) string {
	if s == nil {
		return "none"
	}
	text := string(s.Type)
	if s.Optional {
		text += "?"
	}
	if s.Name != "" {
		text += ":" + s.Name
	}
	if s.Default != nil {
		text += "=" + connect.Data{Value: s.Default}.String()
	}
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(s.Parameters)) {
		if !strings.HasSuffix(name, ".Tag") {
			parts = append(parts, name+"="+s.Parameters[name])
		}
	}
	for _, inner := range []*connect.Schema{s.Key, s.Value} {
		if inner != nil {
			parts = append(parts, show(inner))
		}
	}
	for _, f := range s.Fields {
		parts = append(parts, f.Name+" "+show(f.Schema))
	}
	if parts != nil {
		text += "(" + strings.Join(parts, ", ") + ")"
	}
	return short.Replace(text)
}

var short = strings.NewReplacer("org.apache.kafka.connect.data.", "", "io.confluent.connect.avro.", "", "io.confluent.connect.protobuf.", "", "io.confluent.connect.json.", "")
