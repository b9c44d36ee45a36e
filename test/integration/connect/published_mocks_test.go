package connect_test

import (
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/hdfs"
	"github.com/moldau/moldau/test/harness/virtual"
)

// A mock is an HTTP server that keeps what it is sent, by path.
type mock struct {
	rig *rig
	sync.Mutex
	stored map[string]string
}

// serve starts a mock whose URL replaces <SERVER>. Calls of handle do not overlap.
func (r *rig) serve(handle func(stored map[string]string, w http.ResponseWriter, req *http.Request, body string)) *mock {
	m := &mock{rig: r, stored: map[string]string{}}
	server := virtual.Server(r.t, http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		m.Lock()
		defer m.Unlock()
		handle(m.stored, w, req, string(body))
	}))
	r.places["SERVER"] = server.URL
	return m
}

// await waits for a text under a path that matches a regular expression.
func (m *mock) await(pattern, text string) {
	m.rig.t.Helper()
	paths := regexp.MustCompile(pattern)
	m.rig.await(fmt.Sprintf("%q at %s", text, pattern), func() bool {
		m.Lock()
		defer m.Unlock()
		for path, content := range m.stored {
			if paths.MatchString(path) && strings.Contains(content, text) {
				return true
			}
		}
		return false
	})
}

// receiver rejects a body that has the word "invalid".
func receiver(stored map[string]string, w http.ResponseWriter, req *http.Request, body string) {
	if strings.Contains(body, "invalid") {
		http.Error(w, "no such address", http.StatusUnprocessableEntity)
		return
	}
	stored[req.URL.Path] += req.Header.Get("Authorization") + body
	fmt.Fprint(w, "queued")
}

func searchServer(stored map[string]string, w http.ResponseWriter, req *http.Request, body string) {
	switch {
	case req.URL.Path == "/":
		fmt.Fprint(w, `{"version":{"number":"8.15.0"}}`)
	case req.URL.Path == "/_bulk":
		stored[req.URL.Path] += body
		items := slices.Repeat([]string{`{"index":{"status":201}}`}, strings.Count(body, "\n")/2)
		fmt.Fprintf(w, `{"items":[%s]}`, strings.Join(items, ","))
	case strings.HasSuffix(req.URL.Path, "/_mapping"):
		fmt.Fprint(w, "{}")
	default:
		w.WriteHeader(http.StatusNotFound)
	}
}

// objectStore has every bucket, and keeps objects as /BUCKET/KEY.
func objectStore(stored map[string]string, w http.ResponseWriter, req *http.Request, body string) {
	path := req.URL.Path
	source, _ := url.PathUnescape(req.Header.Get("X-Amz-Copy-Source"))
	content, exists := stored[path]
	w.Header().Set("ETag", `"1"`)
	w.Header().Set("Last-Modified", "Mon, 02 Jan 2006 15:04:05 GMT")
	switch {
	case req.URL.Query().Has("list-type"):
		listObjects(stored, w, req)
	case req.Method == http.MethodDelete:
		delete(stored, path)
		w.WriteHeader(http.StatusNoContent)
	case req.Method == http.MethodPut && exists && req.Header.Get("If-None-Match") != "":
		s3Error(w, http.StatusPreconditionFailed, "PreconditionFailed")
	case req.Method == http.MethodPut && source == "":
		stored[path] = body
	case req.Method == http.MethodPut:
		if content, exists = stored["/"+strings.TrimPrefix(source, "/")]; !exists {
			s3Error(w, http.StatusNotFound, "NoSuchKey")
			return
		}
		stored[path] = content
		fmt.Fprint(w, `<CopyObjectResult><ETag>"1"</ETag></CopyObjectResult>`)
	case !exists:
		s3Error(w, http.StatusNotFound, "NoSuchKey")
	default:
		w.Header().Set("Content-Length", fmt.Sprint(len(content)))
		fmt.Fprint(w, content)
	}
}

func s3Error(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
}

func listObjects(stored map[string]string, w http.ResponseWriter, req *http.Request) {
	type object struct {
		Key  string
		Size int
	}
	type directory struct{ Prefix string }
	var result struct {
		XMLName        xml.Name `xml:"ListBucketResult"`
		Contents       []object
		CommonPrefixes []directory
	}
	bucket, query := strings.TrimSuffix(req.URL.Path, "/")+"/", req.URL.Query()
	for _, path := range slices.Sorted(maps.Keys(stored)) {
		rest, listed := strings.CutPrefix(path, bucket+query.Get("prefix"))
		name, _, nested := strings.Cut(rest, "/")
		switch {
		case listed && nested && query.Get("delimiter") != "":
			result.CommonPrefixes = slices.Compact(append(result.CommonPrefixes, directory{Prefix: query.Get("prefix") + name + "/"}))
		case listed:
			result.Contents = append(result.Contents, object{Key: path[len(bucket):], Size: len(stored[path])})
		}
	}
	_ = xml.NewEncoder(w).Encode(result) // the client reports a broken response
}

// hangUp listens at <NAMENODE>, and closes every connection.
func (r *rig) hangUp() {
	l := listen(r.t)
	r.t.Cleanup(func() { _ = l.Close() })
	r.places["NAMENODE"] = l.Addr().String()
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			_ = conn.Close()
		}
	}()
}

// hdfsWithoutServer is the HDFS sink with all of its validation but the last step, which needs a NameNode.
func hdfsWithoutServer() connect.Plugin {
	sink := hdfs.Sink
	sink.Validate = func(ctx context.Context, c *connect.Connector) error {
		err := hdfs.Sink.Validate(ctx, c)
		if err != nil && strings.Contains(err.Error(), "check that the NameNode has this RPC address") {
			return nil
		}
		return err
	}
	return sink
}
