package console

import (
	"bytes"
	"compress/gzip"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/fstest"
)

func TestPage(t *testing.T) {
	var script bytes.Buffer
	compressor := gzip.NewWriter(&script)
	_, err := compressor.Write([]byte("run()"))
	if err := errors.Join(err, compressor.Close()); err != nil {
		t.Fatal(err)
	}
	files := fstest.MapFS{"dist/index.html": {Data: []byte("index")}, "dist/assets/app-1.js.gz": {Data: script.Bytes()}, "other.gz": {Data: script.Bytes()}}
	page := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { servePage(w, r, files) })
	const html, missing = "Accept: text/html,*/*", `{"error_code":404`
	for _, test := range []struct{ line, header, contentType, encoding, body string }{
		{"GET /", "Accept: */*", "text/html", "", "index"},
		{"GET /topics/a.b%2Fc", html, "text/html", "", "index"},
		{"GET /topics/a", "Accept: */*", "application/json", "", missing},
		{"POST /", html, "application/json", "", missing},
		{"GET /auth/oidc/login", html, "application/json", "", missing},
		{"GET /assets/app-1.js", "Accept-Encoding: br, gzip", "text/javascript", "gzip", script.String()},
		{"GET /assets/app-1.js", "Accept-Encoding: gzip; q=0", "text/javascript", "", "run()"},
		{"GET /assets/app-1.js", "Accept: */*", "text/javascript", "", "run()"},
		{"GET /assets/app-0.js", html, "application/json", "", missing},
		{"GET /assets/../../other", html, "application/json", "", missing},
	} {
		w := serve(page, test.line, test.header)
		h := w.Header()
		if !strings.HasPrefix(h.Get("Content-Type"), test.contentType) || h.Get("Content-Encoding") != test.encoding || !strings.HasPrefix(w.Body.String(), test.body) ||
			strings.Contains(h.Get("Cache-Control"), "immutable") != (test.contentType == "text/javascript") {
			t.Errorf("%s with %s: %d %v %q", test.line, test.header, w.Code, h, w.Body)
		}
	}
}
