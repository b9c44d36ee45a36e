package services

import (
	"bytes"
	"errors"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/moldau/moldau/serde"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/schemas/shoppb"
)

type order struct {
	ID   int64  `avro:"id" json:"id"`
	Item string `avro:"item" json:"item"`
}

// row returns the schema of a table's rows as change capture writes it.
func row(more string) string {
	return `{"type":"record","name":"Value","namespace":"db.orders","fields":[{"name":"id","type":"int"},
		{"name":"item","type":["null","string"],"default":null}` + more + `]}`
}

const addedColumn = `,{"name":"note","type":"string","default":"none"}`

type fields = map[string]any

func TestSerdes(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		f := startSerdeFixture(t)
		for name, test := range map[string]func(*testing.T, *serdeFixture){
			"Avro evolution": testAvroEvolution, "Avro maps": testAvroMaps, "AvroUnions": testAvroUnions, "AvroUnits": testAvroUnits, "Avro references": testAvroReferences,
			"Avro nested maps": testAvroNestedMaps, "Avro generics": testAvroGenerics, "Avro bytes": testAvroBytes,
			"Avro example": testAvroExample, "Avro keys": testAvroKeys, "Protobuf": testProtobuf, "JSON": testJSON, "options": testOptions,
			"contexts": testSerdeContexts, "bad records": testBadRecords, "requests": testRequests, "failures": testFailures,
		} {
			virtual.Step(t, name, func(t *testing.T) { test(t, f) })
		}
	})
}

func wantDecoded[T any](t *testing.T, s *serde.Serde[T], data []byte, want T) {
	t.Helper()
	if got, err := s.Decode(data); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("decoded %+v, %v; want %+v", got, err, want)
	}
}

func testAvroEvolution(t *testing.T, f *serdeFixture) {
	r := f.registry()
	before := must(serde.Avro[fields](r, "rows", serde.WithSchema(row(""))).Encode(nil, fields{"id": 1, "item": "tea"}))
	after := must(serde.Avro[fields](r, "rows", serde.WithSchema(row(addedColumn))).Encode(nil, fields{"id": 2, "note": "n"}))
	r = f.registry()

	wantDecoded(t, serde.Avro[order](r, "rows"), before, order{1, "tea"})
	wantDecoded(t, serde.Avro[order](r, "rows"), after, order{2, ""})
	wantDecoded(t, serde.Avro[*order](r, "rows"), before, &order{1, "tea"})
	type newer struct {
		Product string `avro:"product,alias=item"`
		Note    string `avro:"note,default=mine"`
		Gift    *order `avro:"gift"`
	}
	wantDecoded(t, serde.Avro[newer](r, "rows"), before, newer{"tea", "mine", nil})
	wantDecoded(t, serde.Avro[newer](r, "rows"), after, newer{"", "n", nil})
	type strict struct {
		Note string `avro:"note"`
	}
	wantError(t, errorOf(serde.Avro[strict](r, "rows").Decode(before)), `the record has no field "note"`)
	wantDecoded(t, serde.Avro[strict](r, "rows", serde.WithSchema(row(addedColumn))), before, strict{"none"})
	wantDecoded(t, serde.Avro[fields](r, "rows", serde.WithSchema(row(""))), after, fields{"id": int32(2), "item": nil})
	wantError(t, errorOf(serde.Avro[order](r, "rows").Encode(nil, order{})), "cannot register a schema under rows")
}

// This is ExampleAvro, which has no registry to run against.
func testAvroExample(t *testing.T, f *serdeFixture) {
	type Order struct {
		ID    int64  `avro:"id"`
		Item  string `avro:"item"`
		Cents int64  `avro:"cents"`
	}
	type Price struct {
		Cents    int64  `avro:"cents"`
		Currency string `avro:"currency,default=EUR"`
	}
	r := f.registry()
	value := must(serde.Avro[Order](r, "orders-value").Encode(nil, Order{7, "tea", 450}))
	wantDecoded(t, serde.Avro[Price](r, "orders-value"), value, Price{450, "EUR"})
	wantDecoded(t, serde.Avro[fields](r, "orders-value"), value, fields{"cents": int64(450), "id": int64(7), "item": "tea"})
}

func testAvroMaps(t *testing.T, f *serdeFixture) {
	s := serde.Avro[fields](f.registry(), "maps")
	must(f.direct.CreateSchema(t.Context(), "maps", sr.Schema{Schema: row("")}))
	wantDecoded(t, s, must(s.Encode(nil, fields{"id": 1})), fields{"id": int32(1), "item": nil})
	wantError(t, errorOf(s.Encode(nil, fields{"id": 1, "note": "n"})), `field "note": the schema has no such field`)
	must(f.direct.CreateSchema(t.Context(), "maps", sr.Schema{Schema: row(addedColumn)}))
	wantDecoded(t, s, must(s.Encode(nil, fields{"id": 1, "note": "n"})), fields{"id": int32(1), "item": nil, "note": "n"})
}

func testAvroUnions(t *testing.T, f *serdeFixture) {
	const union = `[{"type":"record","name":"A","fields":[{"name":"a","type":"int"}]},{"type":"record","name":"B","fields":[{"name":"b","type":"int"}]}]`
	must(f.direct.CreateSchema(t.Context(), "unions", sr.Schema{Schema: `{"type":"record","name":"R","fields":[{"name":"u","type":` + union + `}]}`}))
	s := serde.Avro[fields](f.registry(), "unions")
	wantDecoded(t, s, must(s.Encode(nil, fields{"u": map[string]any{"b": 1}})), fields{"u": map[string]any{"b": int32(1)}})
	wantError(t, errorOf(s.Encode(nil, fields{"u": map[string]any{"b": 1, "new": 2}})), "the schema has no such field")
}

func testAvroUnits(t *testing.T, f *serdeFixture) {
	at := func(unit string) serde.Option {
		return serde.WithSchema(`{"type":"record","name":"R","fields":[{"name":"at","type":["null",{"type":"long","logicalType":"timestamp-` + unit + `"}]}]}`)
	}
	data := must(serde.Avro[fields](f.registry(), "units", at("millis")).Encode(nil, fields{"at": int64(1)}))
	micros := serde.Avro[fields](f.registry(), "units", at("micros"))
	wantError(t, errorOf(micros.Decode(data)), "its values would change")
	wantError(t, errorOf(micros.Encode(nil, fields{"at": int64(1)})), "LOGICAL_TYPE_MISMATCH")
}

// The envelope of change capture stays the same when the row within it gains a column.
func testAvroNestedMaps(t *testing.T, f *serdeFixture) {
	register := func(more string) {
		must(f.direct.CreateSchema(t.Context(), "nested", sr.Schema{Schema: `{"type":"record","name":"Envelope","namespace":"db.orders","fields":[
			{"name":"before","type":["null",` + row(more) + `],"default":null},{"name":"after","type":["null","Value"],"default":null},
			{"name":"all","type":{"type":"map","values":{"type":"array","items":"db.orders.Value"}},"default":{}}]}`}))
	}
	s, wider := serde.Avro[fields](f.registry(), "nested"), fields{"id": int32(1), "item": nil, "note": "n"}
	register("")
	must(s.Encode(nil, fields{"before": fields{"db.orders.Value": fields{"id": 1}}, "after": fields{"id": 1}}))
	wantError(t, errorOf(s.Encode(nil, fields{"before": wider})), `field "before.note"`)
	wantError(t, errorOf(s.Encode(nil, fields{"all": fields{"k": []any{wider}}})), `field "all.k.note"`)
	register(addedColumn)
	want := fields{"before": nil, "after": wider, "all": fields{}}
	wantDecoded(t, s, must(s.Encode(nil, want)), want)
}

type rowChange[T any] struct {
	Before *T `avro:"before"`
	After  *T `avro:"after"`
}

func testAvroGenerics(t *testing.T, f *serdeFixture) {
	r := f.registry()
	s, want := serde.Avro[rowChange[order]](r, "changes"), rowChange[order]{After: &order{1, "tea"}}
	wantDecoded(t, s, must(s.Encode(nil, want)), want)
	if text, _ := must(r.Version(t.Context(), "changes", serde.Latest)).Source(); !strings.Contains(text, `"name":"rowChange_order"`) {
		t.Errorf("the schema is %s", text)
	}
	wantDecoded(t, serde.Avro[*rowChange[*order]](r, "changes"), must(s.Encode(nil, want)), &rowChange[*order]{After: &want.After})
}

// In Confluent's wire format, plain bytes have no length.
func testAvroBytes(t *testing.T, f *serdeFixture) {
	s := serde.Avro[[]byte](f.registry(), "bytes")
	data := must(s.Encode(nil, []byte("raw")))
	if string(data[5:]) != "raw" {
		t.Errorf("wrote %q", data)
	}
	wantDecoded(t, s, data, []byte("raw"))
}

func testAvroReferences(t *testing.T, f *serdeFixture) {
	must(f.direct.CreateSchema(t.Context(), "line", sr.Schema{Schema: row("")}))
	type cart struct {
		Lines []order `avro:"lines"`
	}
	own := serde.WithSchema(`{"type":"record","name":"Cart","fields":[{"name":"lines","type":{"type":"array","items":"db.orders.Value"}}]}`,
		sr.SchemaReference{Name: "db.orders.Value", Subject: "line", Version: 1})
	want := cart{[]order{{1, "tea"}}}
	data := must(serde.Avro[cart](f.registry(), "carts", own).Encode(nil, want))
	wantDecoded(t, serde.Avro[cart](f.registry(), "carts", own), data, want)
	wantDecoded(t, serde.Avro[cart](f.registry(), "carts"), data, want)
	type noted struct {
		Lines []order `avro:"lines"`
		Note  string  `avro:"note,default=none"`
	}
	wantDecoded(t, serde.Avro[noted](f.registry(), "carts"), data, noted{want.Lines, "none"})
}

func testAvroKeys(t *testing.T, f *serdeFixture) {
	a, b := serde.Avro[string](f.registry(), "a-key"), serde.Avro[string](f.registry(), "b-key")
	key := must(a.Encode([]byte("kept"), "k"))
	if other := must(b.Encode([]byte("kept"), "k")); !bytes.Equal(key, other) || string(key[:5]) != "kept\x00" || string(key[9:]) != "\x02k" {
		t.Errorf("keys are %q and %q", key, other)
	}
	ints := serde.Avro[int](f.registry(), "c-key")
	wantDecoded(t, ints, must(ints.Encode(nil, -3)), -3)
}

func testProtobuf(t *testing.T, f *serdeFixture) {
	want := &shoppb.Order{Id: 7, Customer: &shoppb.Customer{Name: "Ada"}, At: &timestamppb.Timestamp{Seconds: 1}}
	data := must(serde.Protobuf[*shoppb.Order](f.registry(), "pb").Encode(nil, want))
	if got := must(f.direct.SchemaByVersion(t.Context(), "pb", 1)).References; !slices.Equal(got,
		[]sr.SchemaReference{{Name: "customer.proto", Subject: "customer.proto", Version: 1}}) {
		t.Errorf("references are %v", got)
	}
	for _, opt := range []serde.Option{serde.NoAutoRegister(), serde.UseLatest()} {
		s := serde.Protobuf[*shoppb.Order](f.registry(), "pb", opt)
		if got, err := s.Decode(data); err != nil || !proto.Equal(got, want) {
			t.Errorf("decoded %v, %v", got, err)
		}
		if again, err := s.Encode(nil, want); err != nil || !bytes.Equal(again, data) {
			t.Errorf("encoded %x, %v; want %x", again, err, data)
		}
	}
	wantError(t, errorOf(serde.Protobuf[*shoppb.Refund](f.registry(), "pb").Decode(data)), "the record's message is shop.Order, not Refund")

	s, payload, err := f.registry().Open(t.Context(), "", data)
	if err != nil {
		t.Fatal(err)
	}
	const text = `{"id":7,"customer":{"name":"Ada"},"labels":{},"at":"1970-01-01T00:00:01Z"}`
	if got, err := s.ToJSON(nil, payload); err != nil || string(got) != text {
		t.Errorf("JSON is %s, %v", got, err)
	}
	if got, err := s.FromJSON(nil, []byte(text), "Order"); err != nil || !bytes.Equal(got, data) {
		t.Errorf("from JSON: %x, %v; want %x", got, err, data)
	}
}

func testJSON(t *testing.T, f *serdeFixture) {
	s := serde.JSON[order](f.registry(), "js", serde.WithSchema(`{"properties":{"id":{"type":"integer","minimum":1}}}`))
	data := must(s.Encode(nil, order{1, "tea"}))
	if got := string(data[5:]); got != `{"id":1,"item":"tea"}` {
		t.Errorf("payload is %s", got)
	}
	latest := serde.JSON[order](f.registry(), "js")
	wantDecoded(t, latest, data, order{1, "tea"})
	wantError(t, errorOf(latest.Encode(nil, order{})), "minimum")
}

func testOptions(t *testing.T, f *serdeFixture) {
	r := f.registry()
	for _, opt := range []serde.Option{serde.NoAutoRegister(), serde.UseLatest()} {
		if _, err := serde.Avro[order](r, "absent", opt).Encode(nil, order{}); !errors.Is(err, serde.ErrNotFound) || !stops(err) {
			t.Errorf("error is %v", err)
		}
	}
	must(serde.Avro[string](r, "text").Encode(nil, ""))
	for want, err := range map[string]error{
		"the subject is empty":            errorOf(serde.Avro[order](r, "").Encode(nil, order{})),
		"the registry is nil":             errorOf(serde.Avro[order](nil, "s").Decode(nil)),
		"cannot infer a schema":           errorOf(serde.Avro[chan int](r, "s").Decode(nil)),
		"not a generated message":         errorOf(serde.Protobuf[*dynamicpb.Message](r, "s").Decode(nil)),
		"remove WithSchema":               errorOf(serde.Protobuf[*shoppb.Order](r, "s", serde.WithSchema("x")).Decode(nil)),
		"AVRO, but the serde is for JSON": errorOf(serde.JSON[string](r, "text").Encode(nil, "")),
	} {
		if wantError(t, err, want); !stops(err) {
			t.Errorf("%v is blamed on the record", err)
		}
	}
}

func testSerdeContexts(t *testing.T, f *serdeFixture) {
	data := must(serde.Protobuf[*shoppb.Order](f.registry(), ":.staging:pb").Encode(nil, &shoppb.Order{Id: 7}))
	if got, err := serde.Protobuf[*shoppb.Order](f.registry(), ":.staging:other").Decode(data); err != nil || got.Id != 7 {
		t.Errorf("decoded %v, %v", got, err)
	}
	must(f.direct.SchemaByVersion(t.Context(), ":.staging:customer.proto", 1))
}

type serdeFailure interface {
	error
	SerdeFailure() bool
}

// stops reports whether Streams would stop on err, whatever its policy.
func stops(err error) bool {
	failure, ok := errors.AsType[serdeFailure](err)
	return ok && !failure.SerdeFailure()
}

func testBadRecords(t *testing.T, f *serdeFixture) {
	s := serde.Avro[order](f.registry(), "bad")
	good := must(s.Encode(nil, order{1, "tea"}))
	json := must(serde.JSON[int](f.registry(), "bad-json", serde.WithSchema(`{}`)).Encode(nil, 1))
	for want, data := range map[string][]byte{
		"does not start with a schema id": nil,
		"schema id 16777215: not found":   {0, 0, 255, 255, 255},
		"1 bytes follow":                  append(slices.Clone(good), 0),
		"item":                            good[:len(good)-1],
		"is JSON, but the serde":          json,
	} {
		_, err := s.Decode(data)
		wantError(t, err, want)
		if _, ok := errors.AsType[serdeFailure](err); ok {
			t.Errorf("%v is not blamed on the record", err)
		}
	}
}

func testRequests(t *testing.T, f *serdeFixture) {
	writer, reader := serde.Avro[order](f.registry(), "busy"), serde.Avro[order](f.registry(), "busy")
	before := f.requests.Load()
	var group sync.WaitGroup
	for i := range int64(8) {
		group.Go(func() {
			for range 100 {
				wantDecoded(t, reader, must(writer.Encode(nil, order{i, "tea"})), order{i, "tea"})
			}
		})
	}
	group.Wait()
	if n := f.requests.Load() - before; n != 2 {
		t.Errorf("%d requests, want one to register and one to fetch", n)
	}
}

func testFailures(t *testing.T, f *serdeFixture) {
	data := must(serde.Avro[order](f.registry(), "down").Encode(nil, order{1, "tea"}))
	defer f.status.Store(0)
	for status, temporary := range map[int64]bool{
		http.StatusServiceUnavailable: true, http.StatusTooManyRequests: true, http.StatusUnauthorized: false, http.StatusNotFound: false,
	} {
		f.status.Store(status)
		s := serde.Avro[order](f.registry(), "down")
		for _, err := range []error{errorOf(s.Decode(data)), errorOf(s.Encode(nil, order{}))} {
			if failure, ok := errors.AsType[serdeFailure](err); !ok || failure.SerdeFailure() != temporary || errors.Is(err, serde.ErrUnavailable) != temporary {
				t.Errorf("status %d: error is %v", status, err)
			}
		}
	}
}

func BenchmarkSerdes(b *testing.B) {
	r := startSerdeFixture(b).registry()
	benchmark(b, "Avro", serde.Avro[order](r, "avro"), order{7, "tea"})
	benchmark(b, "Protobuf", serde.Protobuf[*shoppb.Order](r, "pb"), &shoppb.Order{Id: 7, Customer: &shoppb.Customer{Name: "Ada"}})
	benchmark(b, "JSON", serde.JSON[order](r, "json", serde.WithSchema(`{"properties":{"id":{"type":"integer"}}}`)), order{7, "tea"})
}

func benchmark[T any](b *testing.B, name string, s *serde.Serde[T], v T) {
	data := must(s.Encode(nil, v))
	b.Run(name+"/Encode", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			data = must(s.Encode(data[:0], v))
		}
	})
	b.Run(name+"/Decode", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			must(s.Decode(data))
		}
	})
}

// A registry answers for a subject that it lacks with its namesake in another context.
func TestASchemaOfAnotherContextIsNotCachedForThisOne(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		f := startSerdeFixture(t)
		must(f.direct.RegisterSchema(t.Context(), "here", sr.Schema{Schema: `"int"`}, -1, -1))
		must(f.direct.RegisterSchema(t.Context(), ":.staging:there", sr.Schema{Schema: `"string"`}, -1, -1))
		r := f.registry()
		must(r.Version(t.Context(), "there", serde.Latest))
		s, payload, err := r.Open(t.Context(), "", []byte{0, 0, 0, 0, 1, 14})
		if err != nil {
			t.Fatal(err)
		}
		if text, err := s.ToJSON(nil, payload); string(text) != "7" {
			t.Errorf("id 1 of the default context decodes as %s, %v; want 7", text, err)
		}
	})
}
