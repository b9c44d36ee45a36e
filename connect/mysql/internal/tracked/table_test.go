package tracked

import (
	"testing"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/ledger"
	"github.com/moldau/moldau/connect/mysql/internal/statement"
)

func effect(clauses string) statement.Effect {
	return statement.Parse("ALTER TABLE t "+clauses, statement.Context{Strict: true}).Tables[0]
}

// shapeOf returns a shape whose first column is the key.
func shapeOf(definitions string) (s Shape) {
	for _, c := range effect("ADD (" + definitions + ")").Columns {
		s.Columns = append(s.Columns, Column{Name: c.To, Type: TypeOf(c.Type)})
	}
	s.Key = []string{s.Columns[0].Name}
	return s
}

func verdict(c ledger.Change) string {
	switch {
	case c.Removed:
		return "emptied"
	case c.Stale:
		return "read"
	}
	return "kept"
}

func notSecret(column string) bool { return column != "secret" }

func TestAlter(t *testing.T) {
	table := Table{State: Live, Former: []string{"former"},
		Shape: shapeOf("id varchar(9), n int, v varchar(9), x text, d decimal(9,2), e enum('a','b'), at datetime(3), b binary(2), secret int")}
	for want, all := range map[string][]string{
		"kept": {
			"ADD c int", "ADD IF NOT EXISTS n int DEFAULT 1", "DROP n", "ADD INDEX (n)", "MODIFY n bigint NOT NULL", "MODIFY v varchar(10)", "MODIFY v text",
			"MODIFY x longtext", "MODIFY d decimal(12,3)", "MODIFY e enum('a','b','c')", "MODIFY at datetime(3)", "MODIFY secret text", "MODIFY id varchar(20)",
		},
		"read": {
			"ADD c int DEFAULT 1", "ADD FORMER int", "ADD n int, DROP n", "RENAME COLUMN n TO m", "MODIFY N int", "MODIFY n text", "MODIFY v varchar(8)",
			"MODIFY v char(9)", "MODIFY x varchar(9)", "MODIFY d decimal(12)", "MODIFY e enum('A','b')", "MODIFY at datetime", "MODIFY at datetime(6)", "MODIFY b binary(3)",
		},
		"emptied": {"MODIFY id int", "DROP id", "RENAME COLUMN ID TO k", "DROP PARTITION p"},
	} {
		for _, clauses := range all {
			if _, c := table.Alter(effect(clauses), notSecret); verdict(c) != want {
				t.Errorf("%s: got %+v, want %s", clauses, c, want)
			}
			if _, c := table.Create().Alter(effect(clauses), notSecret); verdict(c) != "kept" {
				t.Errorf("%s on an empty table: got %+v", clauses, c)
			}
		}
	}
}

func TestEventsShowWhatNoStatementHas(t *testing.T) {
	live := Table{State: Live, Shape: shapeOf("id int")}
	altered, _ := live.Alter(effect("ADD n int"), notSecret)
	omitted := Table{State: Live, Shape: shapeOf("id int, n int")}
	omitted.Shape.Columns[1].Omitted = true
	for want, tables := range map[string][]Table{
		"kept":    {altered, live.Create(), {State: Live}},
		"read":    {live, omitted, {}},
		"emptied": {live.Leave(), {State: Live, Shape: shapeOf("n int, id int")}},
	} {
		for _, table := range tables {
			after, first := table.Sent(shapeOf("id int, n int"))
			if _, second := after.Sent(after.Shape); verdict(first) != want || verdict(second) != "kept" {
				t.Errorf("%+v: got %+v and then %+v, want %s", table, first, second, want)
			}
		}
	}
}

func TestStoredForm(t *testing.T) {
	const state = `{"state":"live","shape":{"columns":[{"n":"id","t":{"n":"enum","s":2,"m":7},"p":1,"o":true}],"key":["id"]},` +
		`"altered":true,"former":["a"],"job":{"reason":"requested","scan":true}}`
	table, err := ledger.Parse[Table](map[string]any{"format": int64(1), "state": state})
	if got := ledger.Offset("p", cdc.Name{}, table).Offset["state"]; got != state || err != nil {
		t.Errorf("got %s, %v", got, err)
	}
}
