package secrecy

import (
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect/internal/cdc"
)

func hiding(names ...string) *Rules {
	secret := func(column string) bool { return slices.Contains(names, column) }
	return &Rules{
		Secret:   secret,
		Hides:    secret,
		Included: func(string) bool { return true },
		Unmasked: func(column string) bool { return strings.HasPrefix(column, "s.confirmed.") },
	}
}

// table takes the name of a table and those of its columns.
func table(words string) Table {
	names := strings.Fields(words)
	return Table{Name: cdc.Name{Schema: "s", Table: names[0]}, Columns: names[1:]}
}

func TestCheckLogged(t *testing.T) {
	for name, c := range map[string]struct {
		current, hides, hid string
		stops               bool
	}{
		"renamed":          {current: "t id tax note", hides: "s.t.tax", stops: true},
		"both names":       {current: "t id tax note", hides: "s.t.tax s.t.ssn", hid: "s.t.ssn"},
		"name reused":      {current: "t id tax ssn note", hides: "s.t.tax", hid: "s.t.ssn", stops: true},
		"names swapped":    {current: "t id note ssn", hides: "s.t.note", hid: "s.t.ssn", stops: true},
		"table renamed":    {current: "u id ssn note", hides: "s.u.ssn", stops: true},
		"table dropped":    {current: "t", hid: "s.t.ssn", stops: true},
		"mask lifted":      {current: "t id ssn note", hid: "s.t.ssn"},
		"another dropped":  {current: "t id ssn", hides: "s.t.ssn", hid: "s.t.ssn"},
		"hidden one added": {current: "t id ssn note pin", hides: "s.t.pin"},
	} {
		err := hiding(strings.Fields(c.hides)...).CheckLogged(table("t id ssn note"), table(c.current), strings.Fields(c.hid))
		if (err != nil) != c.stops {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestCheckNew(t *testing.T) {
	known := []Table{table("people id email"), table("shops id email"), table("log_1 at email")}
	for i := range known {
		known[i].Accepted = true
	}
	for added, stops := range map[string]bool{
		"backup id email":     true,
		"extract email":       true,
		"confirmed id email":  false,
		"log_2 at email":      false,
		"shops id email town": false,
		"orders id":           false,
	} {
		if err := hiding("s.people.email").CheckNew(table(added), known); (err != nil) != stops {
			t.Errorf("%s: got %v", added, err)
		}
	}
}
