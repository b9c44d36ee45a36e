package console

import (
	"compress/gzip"
	"embed"
	"io"
	"io/fs"
	"net/http"
	"path"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/console/api"
)

// bundle has dist/index.html, and the files of dist/assets in gzip only. Their names include a hash
// of their content.
//
//go:embed dist
var bundle embed.FS

// contentType does not ask package mime, whose answers depend on the machine's files.
func contentType(name string) string {
	switch path.Ext(name) {
	case ".html":
		return "text/html; charset=utf-8"
	case ".js":
		return "text/javascript; charset=utf-8"
	case ".css":
		return "text/css; charset=utf-8"
	case ".svg":
		return "image/svg+xml"
	case ".woff2":
		return "font/woff2"
	}
	return "application/octet-stream"
}

// servePage serves the assets, and index.html for every path that may be one of the page's links.
func servePage(w http.ResponseWriter, r *http.Request, files fs.FS) {
	switch name := r.URL.Path; {
	case r.Method != http.MethodGet && r.Method != http.MethodHead, within(name, "/auth"):
		notFound(w)
	case within(name, "/assets"):
		serveAsset(w, r, files)
	case name == "/" || acceptsHTML(r):
		index, err := files.Open("dist/index.html")
		if err != nil {
			notFound(w)
			return
		}
		defer index.Close()
		w.Header().Set("Content-Type", contentType(".html"))
		_, _ = io.Copy(w, index) // fails only if the client has gone
	default:
		notFound(w)
	}
}

func serveAsset(w http.ResponseWriter, r *http.Request, files fs.FS) {
	file, err := files.Open("dist" + r.URL.Path + ".gz") // an fs.FS rejects ".."
	if err != nil {
		notFound(w)
		return
	}
	defer file.Close()
	var content io.Reader = file
	if acceptsGzip(r) {
		w.Header().Set("Content-Encoding", "gzip")
	} else if content, err = gzip.NewReader(file); err != nil {
		httpserver.WriteError(w, http.StatusInternalServerError, "the embedded file is damaged: "+err.Error())
		return
	}
	w.Header().Set("Content-Type", contentType(r.URL.Path))
	w.Header().Set("Cache-Control", "public, max-age=31536000, immutable")
	w.Header().Set("Vary", "Accept-Encoding")
	_, _ = io.Copy(w, content) // fails only if the client has gone
}

func notFound(w http.ResponseWriter) {
	httpserver.WriteError(w, http.StatusNotFound, "no such path; the console is at /, and "+api.Prefix+"/openapi.json lists the routes of its API")
}

func acceptsHTML(r *http.Request) bool { return strings.Contains(r.Header.Get("Accept"), "text/html") }

func acceptsGzip(r *http.Request) bool {
	for coding := range strings.SplitSeq(strings.ToLower(r.Header.Get("Accept-Encoding")), ",") {
		if name, weight, _ := strings.Cut(strings.ReplaceAll(coding, " ", ""), ";q="); name == "gzip" {
			q, err := strconv.ParseFloat(weight, 64)
			return err != nil || q > 0
		}
	}
	return false
}
