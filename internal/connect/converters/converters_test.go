package converters

import (
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/connect"
)

// open returns the converter whose class ends in name, with settings given as name=value.
func open(t testing.TB, name string, settings ...string) connect.Converter {
	t.Helper()
	c, err := tryOpen(name, settings...)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func tryOpen(name string, settings ...string) (connect.Converter, error) {
	raw := map[string]string{}
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		raw[key] = value
	}
	for _, p := range Plugins() {
		if strings.HasSuffix(p.Class, "."+name+"Converter") {
			cfg, err := p.Settings.Parse(raw)
			if err != nil {
				return nil, err
			}
			return p.NewConverter(cfg, connect.PartValue)
		}
	}
	panic("no converter " + name)
}

func TestRoundTrips(t *testing.T) {
	for _, test := range []struct{ converter, setting, bytes, value string }{
		{"String", "", "héllo", "héllo"},
		{"String", "", "", ""},
		{"String", "", "a\xffb", "a\xffb"},
		{"String", "converter.encoding=iso-8859-1", "h\xe9", "hé"},
		{"String", "converter.encoding=Cp1252", "\x80", "€"},
		{"ByteArray", "", "\x00\x01", "AAE="},
		{"Long", "", "\xff\xff\xff\xff\xff\xff\xff\xfe", "-2"},
		{"SimpleHeader", "", `{"a":[1,300]}`, "{a=[1, 300]}"},
		{"Json", "schemas.enable=false", `{"a":[1,2.5,null,"\n"],"b":18446744073709551616}`, "{a=[1, 2.5, null, \n], b=18446744073709551616}"},
		{"Json", "", `{"schema":{"type":"struct","fields":[{"type":"int32","optional":false,"field":"n"}],"optional":false},"payload":{"n":7}}`, "Struct{n=7}"},
	} {
		c := open(t, test.converter, test.setting)
		for range 2 { // the second time from the caches
			d, err := c.Decode(t.Context(), "t", []byte(test.bytes))
			if err != nil || d.String() != test.value || d.Validate() != nil {
				t.Fatalf("%s read %q as %q, %v; want %q", test.converter, test.bytes, d, err, test.value)
			}
			if b, err := c.Encode(t.Context(), "t", d); err != nil || b == nil || string(b) != test.bytes {
				t.Fatalf("%s wrote %q, %v; want %q", test.converter, b, err, test.bytes)
			}
		}
	}
}

func TestInvalidSettings(t *testing.T) {
	for converter, setting := range map[string]string{"Json": `schema.content={"type":"array"}`, "String": "converter.encoding=UTF-7"} {
		_, err := tryOpen(converter, setting)
		if e, ok := errors.AsType[*connect.SettingError](err); !ok || !strings.HasPrefix(setting, e.Name+"=") {
			t.Errorf("%s: got %v", setting, err)
		}
	}
}

func TestDescribe(t *testing.T) {
	for input, want := range map[string]string{
		`{"schema":null,"payload":"secret"}`: "with a schema envelope.*schemas.enable=true",
		` {"secret":1}`:                      "without a schema envelope.*schemas.enable=false",
		`{"schema":null,"secret":1}`:         "without a schema envelope",
		`{"secret":`:                         "malformed.*StringConverter",
		"secret\ttext\n":                     "plain text.*StringConverter",
		"42 secrets":                         "plain text",
		"\x00\x00\x00\x01\x02\x0csecret":     "Confluent.*schema ID 258;.*ByteArrayConverter",
		"Obj\x01secret":                      "Avro container",
		"\x1f\x8b\x08secret":                 "gzip",
		"\xff\xfes\x00":                      "UTF-16",
		"\x00\x00\x00\x07":                   "IntegerConverter",
		"\x00\x00\x00\x00\x00\x00\x00\x07":   "^a binary number.*LongConverter",
		"\x00\x00\x01\x8b\xcf\xe5\x68\x00":   "^an int64 for LongConverter, or Confluent",
		"\x08\x96\x01\x12\x06secret":         "binary data.*ByteArrayConverter",
		"":                                   "empty",
	} {
		if got := Describe([]byte(input)); !regexp.MustCompile(want).MatchString(got) || strings.Contains(got, "secret") {
			t.Errorf("%q: got %q, want %s", input, got, want)
		}
	}
}

// FuzzHeader checks that a header's value is valid, and that any but an array or a map is written
// back as it was. As in Kafka, a time at midnight or on 1 January 1970 comes back in a shorter form.
func FuzzHeader(f *testing.F) {
	for _, seed := range []string{"007", "-0", "12e4", "1.0", "1.0E10", "2024-02-30", "10:00:00.000Z", "1970-01-01", "2024-01-01T00:00:00.000Z", `{"a":[1,300],2:null}`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		d := ParseText(text)
		b, err := headerConverter{}.Encode(t.Context(), "t", d)
		if err != nil || d.Validate() != nil {
			t.Fatalf("Encode: %v; Validate: %v", err, d.Validate())
		}
		if when, ok := d.Value.(time.Time); ok {
			if again, _ := ParseText(string(b)).Value.(time.Time); !again.Equal(when) {
				t.Fatalf("came back as another time, %s", b)
			}
		} else if d.Schema.Type != connect.TypeArray && d.Schema.Type != connect.TypeMap && string(b) != text {
			t.Fatalf("came back as %s", b)
		}
	})
}
