package types

import (
	"bytes"
	"encoding/json"
	"os"
	"slices"
	"strconv"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
)

// samplesFile is written by TestAgainstServers.
const samplesFile = "testdata/samples.jsonl"

// A sample is a rows event that a server has logged.
type sample struct {
	Name    string
	MariaDB bool `json:",omitempty"`
	// Table is the table map. Rows has complete images.
	Table, Rows []byte
	Partial     bool `json:",omitempty"`
	// Want has the result of a query for each image.
	Want []string
}

var allPresent = bytes.Repeat([]byte{0xff}, 8)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// offline returns a server with the collations that need no query.
func offline(mariaDB bool) *Server {
	s := &Server{MariaDB: mariaDB, collations: map[int]collation{63: {charset: "binary", bytesMax: 1}}}
	for id, name := range map[int]string{45: "utf8mb4", 46: "utf8mb4", 255: "utf8mb4", 54: "utf16", 56: "utf16le", 60: "utf32"} {
		s.collations[id] = collation{charset: name, bytesMax: 4}
	}
	return s
}

func (s sample) decoder(t testing.TB, server *Server, q Querier, current []Column) (*Decoder, error) {
	m, err := server.ParseTable(s.Table)
	if err != nil {
		return nil, err
	}
	return server.NewDecoder(t.Context(), q, m, current)
}

func (s sample) decode(d *Decoder) (rows []cdc.Row, err error) {
	for data := s.Rows; len(data) > 0 && len(d.Columns()) > 0; {
		var before cdc.Row
		if s.Partial && len(rows)%2 == 1 {
			before = rows[len(rows)-1]
		}
		row := make(cdc.Row, len(d.Columns()))
		if data, err = d.Row(row, data, allPresent, before); err != nil {
			return nil, err
		}
		rows = append(rows, row)
	}
	return rows, nil
}

func printed(rows []cdc.Row) (all []string) {
	for _, row := range rows {
		text := ""
		for _, cell := range row {
			if quoted := strconv.Quote(cell.Text); cell.State == cdc.Present {
				text += "(" + quoted[1:len(quoted)-1] + ")"
			} else {
				text += "NULL"
			}
		}
		all = append(all, text)
	}
	return all
}

func readSamples(t testing.TB) (all []sample) {
	text, err := os.ReadFile(samplesFile)
	check(t, err)
	for line := range bytes.Lines(text) {
		var s sample
		check(t, json.Unmarshal(line, &s))
		all = append(all, s)
	}
	return all
}

func TestRecordedRowsEqualTheQueries(t *testing.T) {
	for _, s := range readSamples(t) {
		d, err := s.decoder(t, offline(s.MariaDB), nil, nil)
		check(t, err)
		rows, err := s.decode(d)
		if got := printed(rows); !slices.Equal(got, s.Want) {
			t.Errorf("%s: got %s, %v, want %s", s.Name, got, err, s.Want)
		}
		for len(s.Rows) > 0 {
			s.Rows = s.Rows[:len(s.Rows)-1]
			if rows, _ := s.decode(d); len(rows) >= len(s.Want) || !slices.Equal(printed(rows), s.Want[:len(rows)]) {
				t.Fatalf("%s: the first %d bytes give %s", s.Name, len(s.Rows), printed(rows))
			}
		}
	}
}

func TestUUIDIsKnownOnlyFromTheCatalog(t *testing.T) {
	samples := readSamples(t)
	s := samples[slices.IndexFunc(samples, func(s sample) bool { return s.Name == "UUID" })]
	for name, current := range map[string][]Column{
		"kept":    {{Name: "v", Type: "uuid"}},
		"renamed": {{Name: "id"}, {Name: "w", Type: "uuid"}, {Name: "n"}, {Name: "b"}},
		"dropped": nil,
	} {
		d, err := s.decoder(t, offline(true), nil, current)
		check(t, err)
		rows, err := s.decode(d)
		check(t, err)
		value, err := Options{}.field(d.Columns()[1], cdc.Form{}).Parse(rows[0][1].Text)
		if cdc.IsLoss(err) != (current == nil) || current != nil && value != "00112233-4455-1677-8899-aabbccddee00" {
			t.Errorf("%s: got %v, %v", name, value, err)
		}
	}
}

// FuzzRows checks that no event makes a decoder or a mapping panic, and that values fit their schemas.
func FuzzRows(f *testing.F) {
	for _, s := range readSamples(f) {
		f.Add(s.Table, s.Rows, s.MariaDB, s.Partial)
	}
	f.Fuzz(func(t *testing.T, table, data []byte, mariaDB, partial bool) {
		s := sample{Table: table, Rows: data, Partial: partial}
		d, err := s.decoder(t, offline(mariaDB), nil, nil)
		if err != nil {
			return
		}
		rows, _ := s.decode(d)
		for i, c := range d.Columns() {
			m := Options{}.field(c, cdc.Form{Optional: true})
			for _, row := range rows {
				if value, err := m.Parse(row[i].Text); err == nil {
					check(t, connect.Data{Schema: m.Schema, Value: value}.Validate())
				}
			}
		}
	})
}
