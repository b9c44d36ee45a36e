package api

import (
	"bytes"
	"encoding/json"
	"flag"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"github.com/danielgtaylor/huma/v2"
)

var rewrite = flag.Bool("rewrite", false, "rewrite openapi.json")

// The console's TypeScript types are generated from openapi.json.
func TestOpenAPI(t *testing.T) {
	a := New(Config{Version: "1"})
	defer a.Close()
	w := httptest.NewRecorder()
	a.ServeHTTP(w, httptest.NewRequest(http.MethodGet, Prefix+"/openapi.json", nil))
	var served bytes.Buffer
	if err := json.Indent(&served, append(w.Body.Bytes(), '\n'), "", " "); err != nil {
		t.Fatal(err)
	}
	if *rewrite {
		if err := os.WriteFile("openapi.json", served.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if golden, err := os.ReadFile("openapi.json"); err != nil || !bytes.Equal(golden, served.Bytes()) {
		t.Errorf("openapi.json is not the served document (%v); run go test ./internal/console/api -run TestOpenAPI -rewrite", err)
	}
	for path, item := range a.huma.OpenAPI().Paths {
		for _, op := range []*huma.Operation{item.Get, item.Post, item.Put, item.Patch, item.Delete} {
			if op != nil && (op.Summary == "" || op.OperationID == "" || op.Responses["default"] == nil) {
				t.Errorf("%s %s lacks a summary, an id or its error response", op.Method, path)
			}
		}
	}
}
