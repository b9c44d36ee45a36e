package sqlsource

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc/findings"
	"github.com/moldau/moldau/connect/sqlsource/internal/db"
)

// load takes entries of the form NAME=VALUE, separated by spaces.
func load(entries string) (*config, error) {
	raw := map[string]string{"connection.url": "jdbc:postgresql://u@127.0.0.1/shop", "mode": "incrementing"}
	for entry := range strings.FieldsSeq(entries) {
		name, value, _ := strings.Cut(entry, "=")
		raw[name] = value
	}
	parsed, err := Source.Settings.Parse(raw)
	if err != nil {
		return nil, err
	}
	return loadConfig(&connect.Connector{Config: parsed})
}

func TestRefusedConfigs(t *testing.T) {
	for entries, want := range map[string]string{
		"mode=timestamp":                              "timestamp.column.name: mode timestamp needs it",
		"query=q":                                     "topic.prefix: a query needs it",
		"query=q table.whitelist=t":                   "a query or tables",
		"query.suffix=DESC":                           "could change the order",
		"table.include.list=(":                        "RE2",
		"table.types=ALIAS":                           "is not one of",
		"incrementing.column.mapping=t":               "REGEX:COLUMN",
		"db.timezone=Mars":                            "not a known time zone",
		"transaction.isolation.mode=READ_UNCOMMITTED": "not supported",
	} {
		if _, err := load(entries); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", entries, err, want)
		}
	}
}

func TestSelection(t *testing.T) {
	const mysql = "connection.url=jdbc:mysql://u@127.0.0.1/shop "
	all := []db.Table{{Schema: "shop", Name: "a", Type: "TABLE"}, {Schema: "shop", Name: "A", Type: "TABLE"}, {Schema: "old_1", Name: "b", Type: "TABLE"}}
	for entries, want := range map[string]string{
		"":                                    "[shop.a shop.A old_1.b]",
		`table.whitelist="shop"."A",b`:        "[shop.A old_1.b]",
		"table.whitelist=shop.old_1.b":        "[old_1.b]",
		"table.blacklist=a":                   "[shop.A old_1.b]",
		`schema.pattern=%\__`:                 "[old_1.b]",
		`table.exclude.list=x|.*\.[ab]`:       "[shop.A]",
		mysql:                                 "[shop.a shop.A]",
		mysql + "table.whitelist=b":           "[]",
		mysql + "table.whitelist=`old_1`.`b`": "[old_1.b]",
		mysql + "catalog.pattern=old%":        "[old_1.b]",
	} {
		c, err := load(entries)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(c.choose(slices.Clone(all), new(findings.Findings))); got != want {
			t.Errorf("%s: got %s, want %s", entries, got, want)
		}
	}
}
