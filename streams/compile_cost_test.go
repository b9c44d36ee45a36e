package streams_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/moldau/moldau/streams"
)

// An application compiles the methods of every generic type that it can reach, even through
// unexported fields. Those of the B-tree and of Pebble are large, so interfaces must hide them.
func TestApplicationsReachNoTrees(t *testing.T) {
	seen := map[reflect.Type]bool{}
	var visit func(typ reflect.Type, path string)
	visit = func(typ reflect.Type, path string) {
		if seen[typ] {
			return
		}
		seen[typ] = true
		if strings.Contains(typ.PkgPath(), "btree") || strings.HasSuffix(typ.PkgPath(), "pebble/v2") {
			t.Errorf("%s has the type %v; put it behind an interface", path, typ)
			return
		}
		switch typ.Kind() {
		case reflect.Struct:
			for field := range typ.Fields() {
				visit(field.Type, path+"."+field.Name)
			}
		case reflect.Func:
			for parameter := range typ.Ins() {
				visit(parameter, path+"()")
			}
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map, reflect.Chan:
			visit(typ.Elem(), path)
		}
	}
	visit(reflect.TypeFor[streams.App](), "App")
	visit(reflect.TypeFor[streams.Table[string, int64]](), "Table")
}
