package s3store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/moldau/moldau/internal/base/s3client"
	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// bubble runs a test on a fake clock, with a server that has the object "k".
func bubble(t *testing.T, test func(t *testing.T, ctx context.Context, server *server, s *Store)) {
	synctest.Test(t, func(t *testing.T) {
		server := newServer()
		server.objects.Overwrite("c1/k", []byte("0123456789"))
		test(t, t.Context(), server, server.open(t))
	})
}

// callAll returns the error of each operation.
func callAll(ctx context.Context, s *Store) []error {
	return []error{
		put(ctx, s, "put", "x"),
		s.Create(ctx, "create", []byte("x")),
		errorOf(s.Get(ctx, "k", 10)),
		s.GetRange(ctx, "k", 1, make([]byte, 2)),
		s.List(ctx, "", func(objstore.Object) bool { return true }),
		s.Delete(ctx, []string{"put"}),
	}
}

// expectProblems fails unless a probe finds one problem with each text.
func expectProblems(t *testing.T, s *Store, want ...string) {
	t.Helper()
	problems := objstore.Probe(t.Context(), s)
	if len(problems) != len(want) {
		t.Fatalf("got %q, want %q", problems, want)
	}
	for i, problem := range problems {
		if !strings.Contains(problem.String(), want[i]) {
			t.Errorf("got %q, want %q", problem, want[i])
		}
	}
}

func TestSlowDownIsRetried(t *testing.T) {
	bubble(t, func(t *testing.T, ctx context.Context, server *server, s *Store) {
		server.intercept = func(w http.ResponseWriter, _ *http.Request) bool {
			return len(server.requests)%3 != 0 && reject(w, 503, "SlowDown")
		}
		expect(t, errors.Join(callAll(ctx, s)...), nil)
	})
}

func TestErrorsHaveAKindAndAdvice(t *testing.T) {
	for _, c := range []struct {
		status   int
		code     string
		kind     error
		advice   string
		attempts int
	}{
		{503, "SlowDown", nil, "SlowDown", 3},
		{400, "ExpiredToken", objstore.ErrCredentials, "replace the session token", 3},
		{403, "InvalidAccessKeyId", objstore.ErrCredentials, "check the access key", 1},
		{403, "SignatureDoesNotMatch", objstore.ErrCredentials, "check the secret", 1},
		{403, "RequestTimeTooSkewed", nil, "set the clock", 1},
		{403, "QuotaExceeded", nil, "the bucket is full", 1},
		{507, "XMinioStorageFull", nil, "the bucket is full", 1},
		{404, "NoSuchBucket", nil, "aws s3 mb s3://lake", 1},
		{400, "AuthorizationHeaderMalformed", nil, "set the region", 1},
	} {
		bubble(t, func(t *testing.T, ctx context.Context, server *server, s *Store) {
			server.intercept = func(w http.ResponseWriter, _ *http.Request) bool { return reject(w, c.status, c.code) }
			s.verification.Store(uint32(s3client.CRCHeader))
			errs := callAll(ctx, s)
			for _, err := range errs {
				expect(t, err, err, c.advice, "s3://lake/c1/")
				if errors.Is(err, objstore.ErrDenied) != (c.kind != nil) || errors.Is(err, fs.ErrNotExist) || c.kind != nil && !errors.Is(err, c.kind) {
					t.Errorf("%v is of the wrong kind", err)
				}
			}
			if len(server.requests) != c.attempts*len(errs) {
				t.Errorf("%s: %d requests for %d calls", c.code, len(server.requests), len(errs))
			}
			expectProblems(t, server.open(t), c.advice)
		})
	}
}

func TestExpiredTokenIsReadAgain(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	t.Setenv("AWS_SESSION_TOKEN", "old")
	server := newServer()
	server.intercept = func(w http.ResponseWriter, r *http.Request) bool {
		t.Setenv("AWS_SESSION_TOKEN", "new")
		return r.Header.Get("X-Amz-Security-Token") == "old" && reject(w, 400, "ExpiredToken")
	}
	s := must(New(Config{Bucket: "lake", Endpoint: "https://store.invalid", PathStyle: true, Transport: server}))
	expect(t, put(t.Context(), s, "k", "x"), nil)
	if token := server.requests[0].Header.Get("X-Amz-Security-Token"); token != "old" {
		t.Errorf("the first request had the token %q", token)
	}
}

func TestHungServer(t *testing.T) {
	bubble(t, func(t *testing.T, ctx context.Context, server *server, s *Store) {
		server.intercept = func(_ http.ResponseWriter, r *http.Request) bool {
			<-r.Context().Done()
			return true
		}
		for _, err := range callAll(ctx, s) {
			expect(t, err, err, "that the server is running")
		}
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		for _, err := range callAll(ctx, s) {
			expect(t, err, context.DeadlineExceeded)
		}
	})
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func TestResponseThatStopsHalfway(t *testing.T) {
	bubble(t, func(t *testing.T, ctx context.Context, server *server, s *Store) {
		server.wrapBody = func(r *http.Request, body io.Reader) io.Reader {
			hang := readerFunc(func([]byte) (int, error) {
				<-r.Context().Done()
				return 0, r.Context().Err()
			})
			rest := []io.Reader{body, hang, iotest.ErrReader(io.ErrUnexpectedEOF)}[len(server.requests)%3]
			return io.MultiReader(io.LimitReader(body, 2), rest)
		}
		part := make([]byte, 5)
		expect(t, s.GetRange(ctx, "k", 3, part), nil)
		if whole := must(s.Get(ctx, "k", 10)); string(part) != "34567" || string(whole) != "0123456789" {
			t.Errorf("got %q and %q", part, whole)
		}
	})
}

func TestArchivedObject(t *testing.T) {
	bubble(t, func(t *testing.T, ctx context.Context, server *server, s *Store) {
		server.objects.Archive("c1/k", true)
		expect(t, s.GetRange(ctx, "k", 0, make([]byte, 1)), objstore.ErrArchived, "restore it")
		var listed objstore.Object
		expect(t, s.List(ctx, "", func(o objstore.Object) bool {
			listed = o
			return true
		}), nil)
		if !listed.Archived {
			t.Errorf("listed %+v", listed)
		}
	})
}

func TestPutUsesTheCheapestChecksumThatTheServerVerifies(t *testing.T) {
	ignoreHeader := func(_ http.ResponseWriter, r *http.Request) bool {
		r.Header.Del(crcHeader)
		return false
	}
	rejectBoth := func(w http.ResponseWriter, r *http.Request) bool {
		return r.Header.Get(crcHeader) != "" && reject(w, 501, "NotImplemented") ||
			r.Header.Get("X-Amz-Trailer") != "" && reject(w, 403, "SignatureDoesNotMatch")
	}
	for _, c := range []struct {
		intercept       func(http.ResponseWriter, *http.Request) bool
		ignoresTrailers bool
		want            string
	}{
		{want: crcHeader},
		{intercept: ignoreHeader, want: "X-Amz-Trailer"},
		{intercept: ignoreHeader, ignoresTrailers: true, want: "Content-Md5"},
		{intercept: rejectBoth, want: "Content-Md5"},
	} {
		bubble(t, func(t *testing.T, ctx context.Context, server *server, s *Store) {
			server.intercept, server.ignoresTrailers = c.intercept, c.ignoresTrailers
			server.objects.Remove("c1/k")
			testChecksum(t, s)
			testReads(t, s)
			server.requests = nil
			expect(t, put(ctx, s, "b", "x"), nil)
			h := server.requests[0].Header
			for _, name := range []string{crcHeader, "X-Amz-Trailer", "Content-Md5"} {
				if len(server.requests) != 1 || (h.Get(name) != "") != (name == c.want) || !strings.Contains(h.Get("X-Amz-Content-Sha256"), "UNSIGNED") {
					t.Fatalf("want only %s: got %d requests, the first with %v", c.want, len(server.requests), h)
				}
			}
		})
	}
}

type brokenDisk struct{}

func (brokenDisk) ReadAt([]byte, int64) (int, error) { return 0, errors.New("bad sector") }

func TestUnreadableContentIsNotBlamedOnTheServer(t *testing.T) {
	bubble(t, func(t *testing.T, ctx context.Context, _ *server, s *Store) {
		err := s.Put(ctx, "a", io.NewSectionReader(brokenDisk{}, 0, 10), 0)
		if err == nil || err.Error() != "writing s3://lake/c1/a: bad sector" {
			t.Errorf("got %v", err)
		}
	})
}

func TestBodyIsNotReadAfterPutReturns(t *testing.T) {
	bubble(t, func(t *testing.T, ctx context.Context, server *server, s *Store) {
		server.intercept = func(w http.ResponseWriter, _ *http.Request) bool { return reject(w, 403, "AccessDenied") }
		expect(t, put(ctx, s, "a", "x"), objstore.ErrDenied)
		expect(t, errorOf(io.ReadAll(server.requests[0].Body)), fs.ErrClosed)
	})
}

func TestIgnoredHeadersAreDetected(t *testing.T) {
	bubble(t, func(t *testing.T, ctx context.Context, server *server, s *Store) {
		server.intercept = func(_ http.ResponseWriter, r *http.Request) bool {
			r.Header.Del("Range")
			r.Header.Del("If-None-Match")
			return false
		}
		expect(t, s.GetRange(ctx, "k", 2, make([]byte, 3)), errors.ErrUnsupported, "ignores the Range header")
		expect(t, s.Create(ctx, "k", []byte("other")), errors.ErrUnsupported, "If-None-Match")
		if got := server.objects.Content("c1/k"); string(got) != "0123456789" {
			t.Errorf("the object was replaced with %q", got)
		}
		expectProblems(t, s, "If-None-Match", "Range")
	})
}

func TestCreateRecognizesItsOwnLostWrite(t *testing.T) {
	bubble(t, func(t *testing.T, ctx context.Context, server *server, s *Store) {
		lose := false
		server.intercept = func(w http.ResponseWriter, r *http.Request) bool {
			if lose = !lose; !lose || r.Method != http.MethodPut {
				lose = false
				return false
			}
			server.serve(httptest.NewRecorder(), r)
			return reject(w, 500, "InternalError")
		}
		expect(t, s.Create(ctx, "new", []byte("ours")), nil)
		expect(t, s.Create(ctx, "new", []byte("next")), fs.ErrExist)
		expect(t, s.Create(ctx, "k", []byte("ours")), fs.ErrExist)
	})
}

func TestMissingObjectIsToldFromOtherErrors(t *testing.T) {
	bubble(t, func(t *testing.T, ctx context.Context, server *server, s *Store) {
		// A policy that limits s3:ListBucket to a prefix makes S3 deny reads of missing objects.
		server.intercept = func(w http.ResponseWriter, r *http.Request) bool {
			return !isListing(r) && reject(w, 403, "AccessDenied")
		}
		expect(t, errorOf(s.Get(ctx, "none", 10)), fs.ErrNotExist)
		expect(t, errorOf(s.Get(ctx, "k", 10)), objstore.ErrDenied, "allow s3:GetObject on arn:aws:s3:::lake/c1/*")

		server.intercept = func(w http.ResponseWriter, r *http.Request) bool {
			http.NotFound(w, r) // a proxy that has lost its server
			return true
		}
		for _, err := range callAll(ctx, s) {
			if err == nil || errors.Is(err, fs.ErrNotExist) {
				t.Errorf("behind a proxy: got %v", err)
			}
		}
	})
}

func TestProbeNamesEachMissingPermission(t *testing.T) {
	actionOf := func(r *http.Request) string {
		if isListing(r) {
			return listAction
		}
		return map[string]string{"PUT": putAction, "GET": getAction, "POST": deleteAction}[r.Method]
	}
	for _, denied := range [][]string{{putAction}, {getAction}, {listAction}, {deleteAction}, {putAction, getAction, listAction, deleteAction}} {
		bubble(t, func(t *testing.T, _ context.Context, server *server, s *Store) {
			server.intercept = func(w http.ResponseWriter, r *http.Request) bool {
				if !strings.Contains(fmt.Sprint(denied), actionOf(r)) {
					return false
				}
				if r.Method == http.MethodPost { // S3 reports it for each object
					fmt.Fprint(w, "<DeleteResult><Error><Key>c1/k</Key><Code>AccessDenied</Code><Message>no</Message></Error></DeleteResult>")
					return true
				}
				return reject(w, 403, "AccessDenied")
			}
			expectProblems(t, s, denied...)
		})
	}
}

func TestListResumesAndDeleteSplits(t *testing.T) {
	bubble(t, func(t *testing.T, ctx context.Context, server *server, s *Store) {
		const count = 1100
		server.objects.Overwrite("c1/d/", nil)
		server.objects.Overwrite("c10/d/other", nil)
		for i := range count {
			server.objects.Overwrite(fmt.Sprintf("c1/d/%04d", i), nil)
		}
		server.intercept = func(w http.ResponseWriter, _ *http.Request) bool {
			return len(server.requests) == 2 && reject(w, 503, "SlowDown")
		}
		var keys []string
		expect(t, s.List(ctx, "d/", func(o objstore.Object) bool {
			time.Sleep(time.Hour) // a slow caller is not a stalled server
			keys = append(keys, o.Key)
			return true
		}), nil)
		expect(t, s.Delete(ctx, keys), nil)
		if left := server.objects.Objects(""); len(keys) != count || len(left) != 3 {
			t.Errorf("listed %d objects, and %d are left", len(keys), len(left))
		}
	})
}

func TestListingOutOfOrderFails(t *testing.T) {
	bubble(t, func(t *testing.T, ctx context.Context, server *server, s *Store) {
		server.intercept = func(w http.ResponseWriter, _ *http.Request) bool {
			fmt.Fprint(w, "<ListBucketResult><Contents><Key>c1/b</Key></Contents><Contents><Key>c1/a</Key></Contents></ListBucketResult>")
			return true
		}
		expect(t, s.List(ctx, "", func(objstore.Object) bool { return true }), errors.ErrUnsupported, `"c1/a" after "c1/b"`)
	})
}

func TestEncryptionIsRequestedForEveryWrite(t *testing.T) {
	server := newServer()
	s := must(New(Config{Bucket: "lake", Endpoint: "https://store.invalid", PathStyle: true, AccessKey: "a", SecretKey: "b", Encryption: "aws:kms", KMSKey: "k1", Transport: server}))
	expect(t, errors.Join(put(t.Context(), s, "a", "x"), s.Create(t.Context(), "b", []byte("x"))), nil)
	for _, r := range server.requests {
		if r.Method == http.MethodPut && r.Header.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id") != "k1" {
			t.Errorf("%s has %v", r.URL, r.Header)
		}
	}
}

func TestBadConfigs(t *testing.T) {
	for want, c := range map[string]Config{
		"the bucket":           {Bucket: "a"},
		"the prefix":           {Bucket: "lake", Prefix: "a/../b"},
		"the endpoint is inva": {Bucket: "lake", Endpoint: "store.invalid:9000"},
		"Google":               {Bucket: "lake", Endpoint: "https://storage.googleapis.com"},
		"endpoint is in":       {Bucket: "lake", Endpoint: "https://s3.eu-west-1.amazonaws.com", Region: "us-east-2"},
		"incomplete":           {Bucket: "lake", AccessKey: "key"},
		"aws:kms":              {Bucket: "lake", KMSKey: "key"},
		"use AES256":           {Bucket: "lake", Encryption: "aes"},
	} {
		c.Transport = newServer()
		if _, err := New(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
