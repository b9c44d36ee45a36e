package api

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/danielgtaylor/huma/v2"

	"github.com/moldau/moldau/internal/console/mask"
)

func servedRoutes(a *API) (routes []string) {
	for path, item := range a.huma.OpenAPI().Paths {
		for _, op := range []*huma.Operation{item.Get, item.Post, item.Put, item.Patch, item.Delete} {
			if op != nil {
				routes = append(routes, op.Method+" "+strings.TrimPrefix(path, Prefix))
			}
		}
	}
	for prefix, table := range map[string]map[forwardKind][]string{" /registry": registryRoutes, " /connect": connectRoutes} {
		for _, patterns := range table {
			for _, pattern := range patterns {
				routes = append(routes, strings.Replace(pattern, " ", prefix, 1))
			}
		}
	}
	return routes
}

func TestEveryRouteIsClassifiedForMasking(t *testing.T) {
	a := New(Config{})
	defer a.Close()
	left := servedRoutes(a)
	for _, routes := range exposures {
		for _, route := range routes {
			if i := slices.Index(left, route); i >= 0 {
				left = slices.Delete(left, i, i+1)
			} else {
				t.Errorf("%s is classified twice, or is not served", route)
			}
		}
	}
	for _, route := range left {
		t.Errorf("add %q to exposures in masking.go, by what it can do with the content of records", route)
	}
}

func TestMaskedCallersAreRefusedUnclassifiedRoutes(t *testing.T) {
	a := New(Config{})
	defer a.Close()
	a.mux.HandleFunc("GET "+Prefix+"/new", func(http.ResponseWriter, *http.Request) {})
	for want, caller := range map[int]*Caller{http.StatusOK: {}, http.StatusForbidden: {Masking: mask.Policy{{}}}} {
		w := httptest.NewRecorder()
		a.ServeHTTP(w, httptest.NewRequestWithContext(WithCaller(t.Context(), caller), http.MethodGet, Prefix+"/new", nil))
		if w.Code != want {
			t.Errorf("status %d, want %d", w.Code, want)
		}
	}
}
