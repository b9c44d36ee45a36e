package s3store

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"encoding/binary"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/storage/objstore"
)

const crcHeader = "X-Amz-Checksum-Crc32c"

// A server is a transport that responds like S3 for the bucket "lake", so that no request leaves the
// process.
type server struct {
	objects *objstore.Memory
	// intercept, if it is set, sees each request first, and returns true if it has responded.
	intercept func(w http.ResponseWriter, r *http.Request) bool
	// wrapBody, if it is set, replaces the body of each response.
	wrapBody        func(r *http.Request, body io.Reader) io.Reader
	ignoresTrailers bool

	mu       sync.Mutex
	requests []*http.Request
}

func newServer() *server { return &server{objects: objstore.NewMemory()} }

func (s *server) open(t *testing.T) *Store {
	return must(New(Config{Bucket: "lake", Prefix: "/c1/", Endpoint: "https://store.invalid", PathStyle: true, AccessKey: "key", SecretKey: "secret", Transport: s}))
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func (s *server) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	s.requests = append(s.requests, r.Clone(r.Context()))
	s.mu.Unlock()
	w := httptest.NewRecorder()
	if s.intercept == nil || !s.intercept(w, r) {
		s.serve(w, r)
	}
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	response := w.Result()
	if s.wrapBody != nil {
		response.Body = io.NopCloser(s.wrapBody(r, response.Body))
	}
	return response, nil
}

func reject(w http.ResponseWriter, status int, code string) bool {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>no</Message><RequestId>1</RequestId></Error>", code)
	return true
}

func isListing(r *http.Request) bool { return r.URL.Query().Has("list-type") }

func (s *server) serve(w http.ResponseWriter, r *http.Request) {
	key := strings.TrimPrefix(r.URL.Path, "/lake/")
	switch {
	case r.Method == http.MethodPut:
		s.put(w, r, key)
	case r.Method == http.MethodPost:
		s.delete(w, r)
	case isListing(r):
		s.list(w, r)
	case s.objects.Content(key) == nil:
		reject(w, 404, "NoSuchKey")
	case s.objects.Objects(key)[0].Archived:
		reject(w, 403, "InvalidObjectState")
	default:
		http.ServeContent(w, r, "", time.Unix(1e9, 0), bytes.NewReader(s.objects.Content(key)))
	}
}

func (s *server) put(w http.ResponseWriter, r *http.Request, key string) {
	content := []byte{}
	if r.Body != nil {
		var err error
		if content, err = io.ReadAll(r.Body); err != nil {
			reject(w, 400, "IncompleteBody")
			return
		}
	}
	if r.Header.Get("X-Amz-Trailer") != "" {
		var sent string
		content, sent = decodeChunks(content, r.Header.Get("X-Amz-Decoded-Content-Length"))
		if !s.ignoresTrailers {
			r.Header.Set(crcHeader, sent)
		}
	}
	digest := md5.Sum(content)
	for header, sum := range map[string][]byte{"Content-Md5": digest[:], crcHeader: binary.BigEndian.AppendUint32(nil, checksum.Of(content))} {
		if sent := r.Header.Get(header); sent != "" && sent != base64.StdEncoding.EncodeToString(sum) {
			reject(w, 400, "BadDigest")
			return
		}
	}
	if r.Header.Get("If-None-Match") != "*" {
		s.objects.Overwrite(key, content)
	} else if s.objects.Create(r.Context(), key, content) != nil {
		reject(w, 412, "PreconditionFailed")
	}
}

// decodeChunks returns the content and the checksum of a body in the aws-chunked encoding.
func decodeChunks(body []byte, length string) (content []byte, crc string) {
	content = []byte{}
	for {
		line, rest, _ := bytes.Cut(body, []byte("\r\n"))
		size := must(strconv.ParseInt(string(line), 16, 32))
		if size == 0 && strconv.Itoa(len(content)) == length {
			return content, strings.TrimSpace(strings.TrimPrefix(string(rest), "x-amz-checksum-crc32c:"))
		}
		content, body = append(content, rest[:size]...), rest[size+2:]
	}
}

func (s *server) delete(w http.ResponseWriter, r *http.Request) {
	var request struct{ Object []struct{ Key string } }
	if xml.NewDecoder(r.Body).Decode(&request) != nil || len(request.Object) > 1000 {
		reject(w, 400, "MalformedXML")
		return
	}
	for _, o := range request.Object {
		s.objects.Remove(o.Key)
	}
	fmt.Fprint(w, "<DeleteResult/>")
}

func (s *server) list(w http.ResponseWriter, r *http.Request) {
	const pageKeys = 400
	query := r.URL.Query()
	after := max(query.Get("start-after"), query.Get("continuation-token"))
	fmt.Fprint(w, "<ListBucketResult>")
	count := 0
	for _, o := range s.objects.Objects(query.Get("prefix")) {
		if o.Key <= after {
			continue
		}
		class := map[bool]string{false: "STANDARD", true: "GLACIER"}[o.Archived]
		fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>%d</Size><StorageClass>%s</StorageClass></Contents>", o.Key, o.Size, class)
		if count++; count == pageKeys {
			fmt.Fprintf(w, "<IsTruncated>true</IsTruncated><NextContinuationToken>%s</NextContinuationToken>", o.Key)
			break
		}
	}
	fmt.Fprint(w, "</ListBucketResult>")
}
