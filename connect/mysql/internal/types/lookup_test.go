package types

import (
	"errors"
	"testing"

	"github.com/moldau/moldau/internal/connect/verify"
)

func TestKeysFromUsersAreExactOrRefused(t *testing.T) {
	for _, c := range []struct {
		column     Column
		text, cell string
		refused    []string
	}{
		{Column{Type: "int"}, "010", "10", []string{"", "1.5", "1e9", "1 OR 1"}},
		{Column{Type: "decimal", Scale: 2}, "-1.5", "-1.50", []string{"1.505"}},
		{Column{Type: "float"}, "0.1", "0.10000000149011612", []string{"NaN", "1e39"}},
		{Column{Type: "bit", Length: 3}, "101", "5", []string{"5", "1000"}},
		{Column{Type: "varbinary"}, `\x00ff`, "\x00\xff", []string{"00ff", `\x0`}},
		{Column{Type: "datetime", Scale: 2}, "2024-01-02 03:04:05.5", "2024-01-02 03:04:05.50", []string{"2024-01-02", "2024-01-02 03:04:05.501", "2024-01-02 03:60:00"}},
		{Column{Type: "time"}, "-100:00:01", "-100:00:01", []string{"1", "00:00:00'"}},
		{Column{Type: "set", Members: []string{"a", "b", "c"}}, "a,c", "5:a,c", []string{"\xff"}},
		{Column{Type: "inet4"}, "10.0.0.1", "\n\x00\x00\x01", []string{"::1"}},
	} {
		if cell, err := c.column.Cell(t.Context(), nil, c.text); cell.Text != c.cell || err != nil {
			t.Errorf("%s %q: got %q, %v", c.column.Type, c.text, cell.Text, err)
		}
		for _, text := range c.refused {
			if cell, err := c.column.Cell(t.Context(), nil, text); !errors.Is(err, verify.ErrKeyType) {
				t.Errorf("%s %q: got %q, %v", c.column.Type, text, cell.Text, err)
			}
		}
	}
}
