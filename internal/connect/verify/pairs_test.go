package verify

import "testing"

func of(k Kind) Type { return Type{Kind: k} }

func arrayOf(element Type) Type { return Type{Kind: Array, Element: &element} }

func TestEquivalentValues(t *testing.T) {
	padded := Type{Padded: true}
	for _, c := range []struct {
		source, copy       Type
		value, same, other string
	}{
		{of(Text), of(Text), "a", "a", "a "},
		{padded, padded, "a  ", "a", "A"},
		{padded, of(Text), "a  ", "a  ", "a"},
		{of(Text), of(Bytes), "(1,2)", `\x28312c3229`, `\x28`},
		{of(Bool), of(Number), "t", "1", "2"},
		{of(Bits), of(Bool), "0", "f", "t"},
		{of(Bits), of(Text), "0101", "0101", "101"},
		{of(Number), of(Number), "-10.50", "-10.500000", "-10.05"},
		{of(Number), of(Number), "12345678901234567890", "1.234567890123456789e19", "12345678901234567891"},
		{of(Number), of(Number), "0.001", "1e-3", "0.01"},
		{of(Number), of(Text), "NaN", "NAN", "0"},
		{of(Number), of(Float32), "0.1", "0.10000000149011612", "0.1000001"},
		{of(Float32), of(Float32), "0.1", "0.10000000149011612", "0.10000001"},
		{of(Float64), of(Float64), "9.999999999999999e+22", "1e23", "1.0000000000000001e23"},
		{of(Float64), of(Text), "-Infinity", "-Inf", "Infinity"},
		{of(Instant), of(Timestamp), "2024-01-02 03:04:10+00", "2024-01-02 03:04:10.000000", "2024-01-02 03:04:01"},
		{of(Instant), of(Text), "2024-01-02 03:04:05.5+00", "2024-01-02T03:04:05.500000Z", "2024-01-02T03:04:05.5+01"},
		{of(Instant), of(Instant), "0001-01-01 00:00:00+00 BC", "0001-01-01 00:00:00+00 BC", "0001-01-01 00:00:00+00"},
		{of(ZonedTime), of(Text), "13:14:15.5+05", "13:14:15.500+05:00", "08:14:15.5Z"},
		{of(Interval), of(Interval), "1 day -01:00:00", "23:00:00", "1 day 01:00:00"},
		{of(Interval), of(Text), "-1 years -2 mons +3 days -00:00:01.5", "P-1Y-2M3DT0H0M-1.5S", "P-1Y-2M3DT0H0M1.5S"},
		{of(Interval), of(Interval), "1 year 1 day", "12 mons 24:00:00", "361 days"},
		{of(JSON), of(JSON), `{"b":1.0, "a":"\u00e9"}`, `{"a": "é", "b": 1}`, `{"a": "é", "b": "1"}`},
		{of(JSON), of(JSON), `[12345678901234567890]`, `[12345678901234567890]`, `[12345678901234567000]`},
		{of(Hstore), of(JSON), `"b"=>NULL, "a"=>"1"`, `{"a": "1", "b": null}`, `{"a": "1", "b": "NULL"}`},
		{of(Point), of(JSON), "(1.5,2)", `{"x": 1.5, "y": 2.0, "wkb": "AQ=="}`, `{"x": 2, "y": 1.5}`},
		{arrayOf(of(Number)), arrayOf(of(Number)), "{1.50,NULL}", "{1.5,NULL}", "[0:1]={1.5,NULL}"},
		{arrayOf(of(Text)), of(JSON), `{a,"b \"c\"",NULL}`, `["a", "b \"c\"", null]`, `["a", "b \"c\"", "NULL"]`},
		{arrayOf(of(JSON)), of(JSON), `{"\"a\"",1}`, `["a", 1]`, `["a", "1"]`},
		{arrayOf(Type{Name: "box"}), arrayOf(of(Text)), `{(1,1),(0,0);NULL}`, `{"(1,1),(0,0)",NULL}`, `{"(1,1)","(0,0)",NULL}`},
	} {
		p, ok := pairTypes(c.source, c.copy, false)
		if !ok {
			t.Errorf("the types of %q cannot be compared", c.value)
			continue
		}
		if value, same, other := p.source(c.value), p.copy(c.same), p.copy(c.other); value != same || value == other {
			t.Errorf("%q is %q, but its equal is %q, and another value %q", c.value, value, same, other)
		}
	}
}

func TestTypesThatAreNotCompared(t *testing.T) {
	for _, c := range [][2]Type{{of(Bytes), of(Text)}, {of(Text), of(Number)}, {of(Date), of(Number)}, {arrayOf(of(Bytes)), of(JSON)}, {of(Instant), of(Timestamp)}} {
		if _, ok := pairTypes(c[0], c[1], true); ok {
			t.Errorf("%+v is compared with %+v", c[0], c[1])
		}
	}
}

// No text may end the worker or grow without bound, and a canonical number is its own canonical form.
func FuzzForms(f *testing.F) {
	for _, text := range []string{"", "-1.50e3", "1e999999", `{"a":[1e5]}`, `"a"=>"b"`, "{a,NULL}", "[1]", "(1,2)", "1 day 02:03:04.5", "PT1H", "24:00:00+01"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for kind, family := range families {
			array, _ := pairTypes(arrayOf(of(kind)), of(Text), false)
			if n := max(len(family.form(text)), len(array.source(text))); n > plainDigitsMax*(len(text)+1) {
				t.Errorf("kind %d makes %d bytes of %q", kind, n, text)
			}
		}
		if once := canonicalNumber(text); canonicalNumber(once) != once {
			t.Errorf("%q becomes %q, and then %q", text, once, canonicalNumber(once))
		}
	})
}
