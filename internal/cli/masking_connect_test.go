package cli

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/connect/rest"
	"github.com/moldau/moldau/internal/connect/tables"
	"github.com/moldau/moldau/internal/console/mask"
)

// connectNames are the strings of a status or a table that cannot quote a record.
var connectNames = []string{
	"name", "type", "state", "worker_id", "version", "missing_topics", "table",
	"topics", "connectors", "mode", "location", "catalog_url", "duckdb", "pyiceberg", "spark",
}

// A test of the console must not import Connect, or users of package embedded get its modules.
func TestEveryStringOfConnectIsClassifiedForMasking(t *testing.T) {
	var check func(member string, of reflect.Type)
	check = func(member string, of reflect.Type) {
		switch of.Kind() {
		case reflect.Pointer, reflect.Slice:
			check(member, of.Elem())
		case reflect.Struct:
			for field := range of.Fields() {
				name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
				check(name, field.Type)
			}
		case reflect.Map, reflect.Interface:
			t.Errorf("%q can have any members, which the console does not mask", member)
		case reflect.String:
			if mask.IsConnectProse(member) == slices.Contains(connectNames, member) {
				t.Errorf("list %q in mask.IsConnectProse if it can quote a record, and else in connectNames", member)
			}
		}
	}
	check("", reflect.TypeFor[rest.ConnectorStatus]()) // with store.Progress
	check("", reflect.TypeFor[tables.Info]())
}
