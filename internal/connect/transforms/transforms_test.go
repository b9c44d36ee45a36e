package transforms

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/converters"
)

// What Kafka's transforms do is tested against Kafka, in test/connect/oracle.

// open returns the transform whose class ends in name, with settings given as name=value.
func open(name string, settings ...string) (connect.Transform, error) {
	raw := map[string]string{}
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		raw[key] = value
	}
	for _, p := range Plugins() {
		if strings.HasSuffix(p.Class, "."+name) {
			cfg, err := p.Settings.Parse(raw)
			if err != nil {
				return nil, err
			}
			return p.NewTransform(cfg)
		}
	}
	panic("no transform " + name)
}

func mustOpen(t testing.TB, name string, settings ...string) connect.Transform {
	t.Helper()
	transform, err := open(name, settings...)
	if err != nil {
		t.Fatal(err)
	}
	return transform
}

func structOf(fields ...connect.Field) *connect.Schema {
	return &connect.Schema{Type: connect.TypeStruct, Fields: fields}
}

var orderSchema = structOf(
	connect.Field{Name: "id", Schema: &connect.Schema{Type: connect.TypeInt64}},
	connect.Field{Name: "count", Schema: &connect.Schema{Type: connect.TypeInt8}},
	connect.Field{Name: "price", Schema: connect.DecimalSchema(2)},
	connect.Field{Name: "day", Schema: connect.DateSchema()},
	connect.Field{Name: "user", Schema: structOf(connect.Field{Name: "name", Schema: &connect.Schema{Type: connect.TypeString}})},
)

const orderJSON = `{"id":9007199254740993,"count":3,"price":0.10,"day":2,"user":{"name":"ann"}}`

// order returns a sink's record. schema is orderSchema or nil.
func order(t testing.TB, schema *connect.Schema) *connect.Record {
	v, err := converters.FromJSON(schema, []byte(orderJSON))
	if err != nil {
		t.Fatal(err)
	}
	return &connect.Record{
		Topic: "orders", Partition: new(int32(4)), Timestamp: time.UnixMilli(86_400_500),
		Key: connect.Data{Value: "k1"}, Value: connect.Data{Schema: schema, Value: v},
		Headers: []connect.Header{{Key: "region", Value: connect.Data{Value: "eu"}}, {Key: "try", Value: converters.ParseText("2")}},
		Origin:  connect.Origin{TopicPartition: connect.TopicPartition{Topic: "orders", Partition: 4}, Offset: 17},
	}
}

func TestEverySettingIsDocumented(t *testing.T) {
	for _, p := range append(Plugins(), converters.Plugins()...) {
		docs := map[string]string{"": p.Doc}
		for _, s := range p.Settings {
			docs[s.Name] = s.Doc
		}
		for name, doc := range docs {
			if !strings.HasSuffix(doc, ".") || strings.Count(doc, ". ") > 1 || strings.Contains(doc, "SIDE") {
				t.Errorf("%s %s: want one or two sentences, got %q", p.Class, name, doc)
			}
		}
	}
}

func TestInvalidConfigNamesTheSettingAndTheCause(t *testing.T) {
	for _, test := range []struct{ class, settings, want string }{
		{"RegexRouter", "regex=(?!_).*;replacement=x", "regex: lookahead"},
		{"RegexRouter", `regex=(a)\1;replacement=x`, "regex: backreferences"},
		{"RegexRouter", "regex=a++;replacement=x", "regex: atomic groups and possessive"},
		{"RegexRouter", "regex=[a-z&&[^b]];replacement=x", "regex: nested character classes"},
		{"RegexRouter", "regex=(?U)a*;replacement=x", "regex: of the flags"},
		{"RegexRouter", "regex=(a;replacement=x", "regex: the regular expression is invalid"},
		{"RegexRouter", "regex=(a);replacement=$2", `replacement: "$2" names no group`},
		{"RegexRouter", "regex=(a);replacement=${topic}", `replacement: "${topic}" names no group`},
		{"RegexRouter", `regex=(a);replacement=x\`, "replacement: it ends with a backslash"},
		{"TimestampRouter", "timestamp.format=yyyy-MM-ddTHH", "timestamp.format: T is not a letter"},
		{"TimestampConverter$Value", "target.type=Date;format=YYYY-MM-dd", "format: dates cannot be read with Y"},
		{"TimestampConverter$Value", "target.type=string", "format: it is required"},
		{"Cast$Value", "spec=a:int", `spec: cannot cast to "int"`},
		{"MaskField$Value", "fields=,", `fields: "," has no elements`},
		{"ExtractField$Key", "field=`a.b;field.syntax.version=V2", "field: the path"},
		{"InsertHeader", "header=h", "value.literal: it is required"},
		{"Expression", "expression=valeu.a;target=value", "expression: unknown name valeu"},
		{"Expression", "expression=1;target=offset", `target: "offset" cannot be set`},
		{"Expression", "expression=1;target=value.", `target: "value." cannot be set`},
		{"ExpressionFilter", "expression=offset + 1", "expression: the expression must be a condition"},
	} {
		_, err := open(test.class, strings.Split(test.settings, ";")...)
		if _, ok := errors.AsType[*connect.SettingError](err); !ok || !strings.HasPrefix(err.Error(), test.want) {
			t.Errorf("%s %s: got %v, want %s", test.class, test.settings, err, test.want)
		}
	}
}

// The caches of converters and sinks depend on this.
func TestRecordsOfOneSchemaShareTheResultsSchema(t *testing.T) {
	for class, settings := range map[string]string{
		"Cast$Value": "spec=id:string", "Flatten$Value": "", "HoistField$Value": "field=f", "InsertField$Value": "topic.field=t",
		"MaskField$Value": "fields=id", "ReplaceField$Value": "exclude=id", "SetSchemaMetadata$Value": "schema.name=n",
		"TimestampConverter$Value": "field=day;target.type=unix", "HeaderFrom$Value": "fields=id;headers=h;operation=move",
		"Expression": "expression=1;target=value.user.age",
	} {
		transform := mustOpen(t, class, strings.Split(settings, ";")...)
		a, b := order(t, orderSchema), order(t, orderSchema)
		_, errA := transform.Apply(t.Context(), a)
		_, errB := transform.Apply(t.Context(), b)
		if errA != nil || errB != nil || a.Value.Schema != b.Value.Schema {
			t.Errorf("%s: schemas %p and %p, errors %v and %v", class, a.Value.Schema, b.Value.Schema, errA, errB)
		}
	}
}

func TestAddingAHeaderLeavesTheSharedArrayAlone(t *testing.T) {
	for class, settings := range map[string]string{
		"InsertHeader": "header=h;value.literal=v", "HeaderFrom$Value": "fields=id;headers=h;operation=copy", "Expression": "expression=1;target=headers.h",
	} {
		r := order(t, nil)
		shared := r.Headers
		r.Headers = shared[:1]
		if _, err := mustOpen(t, class, strings.Split(settings, ";")...).Apply(t.Context(), r); err != nil || shared[1].Key != "try" {
			t.Errorf("%s: error %v, and the next record's header is %q", class, err, shared[1].Key)
		}
	}
}

func TestFlattenHandsDownTheDefaultOfAStruct(t *testing.T) {
	inner := structOf(connect.Field{Name: "n", Schema: &connect.Schema{Type: connect.TypeInt8}})
	inner.Default = connect.NewStruct(inner).Set("n", int8(5))
	outer := structOf(connect.Field{Name: "a", Schema: inner})
	r := &connect.Record{Value: connect.Data{Schema: outer, Value: connect.NewStruct(outer)}}
	if _, err := mustOpen(t, "Flatten$Value").Apply(t.Context(), r); err != nil {
		t.Fatal(err)
	}
	if got := r.Value.Value.(*connect.Struct).Get("a.n"); got != int8(5) || r.Value.Validate() != nil {
		t.Errorf("a.n is %v, and Validate says %v", got, r.Value.Validate())
	}
}

func TestTwoDigitYearsStart80YearsAgo(t *testing.T) {
	pattern, _ := parseDatePattern("yy-MM-dd")
	now := func() time.Time { return time.Date(2030, 6, 15, 0, 0, 0, 0, time.UTC) }
	for text, want := range map[string]int{"50-06-16": 1950, "50-06-14": 2050, "99-01-01": 1999, "00-01-01": 2000, "1950-01-01": 1950, "5-01-01": 5} {
		if got, err := pattern.parse(text, now); err != nil || got.Year() != want {
			t.Errorf("%s: got %v, %v; want the year %d", text, got, err, want)
		}
	}
}

// FuzzSettings gives the parsers of date patterns, regular expressions and paths any text. A time that
// a pattern has written, it must read again if the pattern is a complete one.
func FuzzSettings(f *testing.F) {
	f.Add("yyyy-MM-dd'T'HH:mm:ss.SSSXXX", "2024-02-29T10:00:00.000+01:00", int64(1e12))
	f.Add(`(?<a>[]\p{Alpha}]+)\Q.\E(.*)`, `${a}\$$2`, int64(0))
	f.Add("a.`b\\`.c`.d", "EEE z", int64(-1))
	complete, _ := parseDatePattern("G yyyy MMM d h:m:s.S a z")
	f.Fuzz(func(t *testing.T, setting, text string, millis int64) {
		when := time.UnixMilli(millis % 1e15)
		if got, err := complete.parse(complete.format(when), time.Now); err != nil || !got.Equal(when) {
			t.Fatalf("%v came back as %v, %v", when, got, err)
		}
		for class, settings := range map[string][]string{
			"TimestampConverter$Key": {"target.type=string", "format=" + setting},
			"RegexRouter":            {"regex=" + setting, "replacement=" + text},
			"ExtractField$Value":     {"field.syntax.version=V2", "field=" + setting},
		} {
			if transform, err := open(class, settings...); err == nil {
				r := &connect.Record{Topic: text, Key: connect.Data{Value: text}}
				if keep, err := transform.Apply(t.Context(), r); keep != (err == nil) {
					t.Fatalf("%s: keep is %v with error %v", class, keep, err)
				}
			}
		}
	})
}

func BenchmarkTransforms(b *testing.B) {
	for _, test := range [][]string{
		{"Cast$Value", "spec=count:int32"}, {"InsertField$Value", "topic.field=t"}, {"RegexRouter", "regex=(.*)", "replacement=x.$1"},
		{"TimestampRouter"}, {"ExpressionFilter", "expression=value.count > 2"},
	} {
		b.Run(test[0], func(b *testing.B) {
			transform, input := mustOpen(b, test[0], test[1:]...), order(b, orderSchema)
			var r connect.Record
			for b.Loop() {
				r = *input
				if _, err := transform.Apply(b.Context(), &r); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
