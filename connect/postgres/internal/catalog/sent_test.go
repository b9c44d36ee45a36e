package catalog

import (
	"fmt"
	"testing"

	"github.com/jackc/pglogrepl"
)

func TestKeyOfAChangeThatIsOlderThanTheCatalog(t *testing.T) {
	const integer, text = 23, 25
	a, v := Column{Name: "a", TypeOID: integer, Key: 2}, Column{Name: "v", TypeOID: text}
	b, renamed := Column{Name: "b", TypeOID: integer, Key: 1}, Column{Name: "c", TypeOID: integer, Key: 1}
	for _, c := range []struct {
		name     string
		identity uint8
		flags    [3]uint8
		current  []Column
		want     string
	}{
		{"unchanged", 'f', [3]uint8{1, 1, 1}, []Column{a, b, v}, "a2 b1 v0 "},
		{"renamed", 'f', [3]uint8{1, 1, 1}, []Column{a, renamed, v}, "a2 b1 v0 "},
		{"renamed, in the key's order", 'd', [3]uint8{1, 1, 0}, []Column{a, renamed, v}, "a2 b1 v0 "},
		{"replaced by a later column", 'f', [3]uint8{1, 1, 1}, []Column{a, v, renamed}, "a2 b0 v0 "},
		{"table dropped", 'd', [3]uint8{1, 1, 0}, nil, "a3 b4 v0 "},
		{"key added later", 'd', [3]uint8{}, []Column{a, b, v}, "a0 b0 v0 "},
		{"deferrable", 'd', [3]uint8{}, []Column{{Name: "a", Key: 1, Deferrable: true}}, "a1 b0 v0 "},
	} {
		m := &pglogrepl.RelationMessage{ReplicaIdentity: c.identity}
		for i, column := range []Column{a, b, v} {
			m.Columns = append(m.Columns, &pglogrepl.RelationMessageColumn{Name: column.Name, DataType: column.TypeOID, Flags: c.flags[i]})
		}
		var got string
		for _, column := range SentColumns(m, c.current) {
			got += fmt.Sprint(column.Name, column.Key, " ")
		}
		if got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}
