package s3client

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// A mock is a transport that responds to every request itself, so that none leaves the process.
type mock http.HandlerFunc

func (m mock) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Last-Modified", "Mon, 02 Jan 2006 15:04:05 GMT")
	m(w, r)
	return w.Result(), nil
}

func refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>no</Message></Error>", code)
}

func open(t *testing.T, id *Identity, server mock) *Bucket {
	endpoint, _ := ParseEndpoint("https://store.invalid")
	b, err := New(Config{Bucket: "lake", Endpoint: endpoint, PathStyle: true, Identity: id, Transport: server})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// scope returns the key and the region that a request was signed with.
func scope(r *http.Request) (key, region string) {
	_, credential, signed := strings.Cut(r.Header.Get("Authorization"), "Credential=")
	if !signed {
		return "anonymous", ""
	}
	parts := strings.Split(credential, "/")
	return parts[0], parts[2]
}

func TestRequestsGoToTheEndpoint(t *testing.T) {
	for _, c := range []struct{ endpoint, region, bucket, want string }{
		{"", "eu-west-1", "lake", "lake.s3.dualstack.eu-west-1.amazonaws.com/k eu-west-1"},
		{"", "", "a.b", "s3.dualstack.us-west-2.amazonaws.com/a.b/k us-west-2"},
		{"https://s3.eu-west-1.amazonaws.com", "", "lake", "s3.eu-west-1.amazonaws.com/lake/k eu-west-1"},
		{"https://s3.us-east-1.amazonaws.com", "", "lake", "s3.us-east-1.amazonaws.com/lake/k us-east-1"},
		{"https://s3.dualstack.eu-west-1.amazonaws.com", "", "lake", "s3.dualstack.eu-west-1.amazonaws.com/lake/k eu-west-1"},
		{"https://s3.cn-north-1.amazonaws.com.cn", "", "lake", "s3.cn-north-1.amazonaws.com.cn/lake/k cn-north-1"},
		{"https://s3-fips.us-east-2.amazonaws.com", "", "lake", "s3-fips.us-east-2.amazonaws.com/lake/k us-east-2"},
		{"https://s3-accelerate.amazonaws.com", "eu-west-1", "lake", "lake.s3-accelerate.amazonaws.com/k eu-west-1"},
		{"https://s3-accelerate.dualstack.amazonaws.com", "", "lake", "lake.s3-accelerate.dualstack.amazonaws.com/k us-west-2"},
		{"https://store.invalid", "garage", "a--x-s3", "store.invalid/a--x-s3/k garage"},
		{"https://s3-accelerate.amazonaws.com", "", "a.b", "without a dot"},
		{"", "eu-wset-1", "lake", "the region is not known"},
		{"", "", "lake--usw2-az1--x-s3", "directory buckets"},
		{"https://s3express-usw2-az1.us-west-2.amazonaws.com", "", "lake", "directory buckets"},
	} {
		var got string
		endpoint, _ := ParseEndpoint(c.endpoint)
		b, err := New(Config{Bucket: c.bucket, Endpoint: endpoint, Region: c.region, PathStyle: c.endpoint != "", Identity: Static("key", "secret", ""),
			Transport: mock(func(_ http.ResponseWriter, r *http.Request) {
				_, region := scope(r)
				got = r.URL.Host + r.URL.Path + " " + region
			})})
		if err == nil {
			_, err = b.Exists(t.Context(), "k")
		}
		if err == nil && got != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}

func TestResponsesOfOtherServers(t *testing.T) {
	missing := open(t, nil, func(w http.ResponseWriter, _ *http.Request) { refuse(w, 404, "NoSuchKey") })
	if err := missing.Remove(t.Context(), "k"); err != nil {
		t.Errorf("removing a missing object: %v", err)
	}
	archived := open(t, nil, func(w http.ResponseWriter, _ *http.Request) { refuse(w, 403, Archived) })
	e, _ := errors.AsType[*Error](archived.Download(t.Context(), Object{Key: "k"}, io.Discard))
	if e == nil || e.Denied() || !strings.Contains(e.Error(), "s3://lake/k: the object is archived; restore it") {
		t.Errorf("reading an archived object: %v", e)
	}
}

func TestListingThatHangsEnds(t *testing.T) {
	b := open(t, nil, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	b.stall = time.Millisecond
	e, _ := errors.AsType[*Error](b.Walk(t.Context(), "", func(Object) bool { return true }))
	if e == nil || !e.Temporary || !errors.Is(e, errStalled) {
		t.Errorf("got %v", e)
	}
}

// isolate leaves the process with no AWS settings but these profiles.
func isolate(t *testing.T, config string) {
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "config"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_CONFIG_FILE", filepath.Join(dir, "config"))
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", filepath.Join(dir, "none"))
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_ENDPOINT_URL_STS", "https://sts.invalid")
}

// signer returns the key of a request, or its error. The server denies anonymous requests.
func signer(t *testing.T, id *Identity) func() string {
	var key string
	b := open(t, id, func(w http.ResponseWriter, r *http.Request) {
		if key, _ = scope(r); key == "anonymous" {
			refuse(w, 403, "AccessDenied")
		}
	})
	return func() string {
		e, failed := errors.AsType[*Error](b.Download(t.Context(), Object{Key: "k"}, io.Discard))
		if failed && (!e.Temporary || !e.NoCredentials) {
			t.Errorf("%+v is not a temporary lack of credentials", *e)
		}
		if failed {
			return e.Error()
		}
		return key
	}
}

func TestFailedRefreshIsAnError(t *testing.T) {
	isolate(t, "")
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://127.0.0.1:1/role")
	now, issued, down := time.Now(), 0, false
	id := Ambient(mock(func(w http.ResponseWriter, _ *http.Request) {
		if down {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		issued++
		fmt.Fprintf(w, `{"AccessKeyId":"key%d","SecretAccessKey":"s","Expiration":%q}`, issued, now.Add(time.Hour).Format(time.RFC3339))
	}))
	id.now = func() time.Time { return now }
	sign := signer(t, id)
	for _, step := range []struct {
		minutes time.Duration
		down    bool
		want    string
	}{
		{0, true, "cannot get AWS credentials: the IAM role: 503"}, {0, false, "key1"}, {10, false, "key1"},
		{45, true, "key1"}, {10, true, "cannot get AWS credentials"}, {0, false, "key2"},
	} {
		now, down = now.Add(step.minutes*time.Minute), step.down
		if got := sign(); !strings.Contains(got, step.want) {
			t.Fatalf("%+v: got %s", step, got)
		}
	}
}

func TestAnonymousOnlyWithoutAnySource(t *testing.T) {
	isolate(t, "[default]\nregion = eu-west-1\n")
	sign := signer(t, Ambient(mock(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("a request for %s", r.URL) })))
	if got := sign(); !strings.Contains(got, "was anonymous and was denied: the process has no AWS_* keys") {
		t.Errorf("got %s", got)
	}
	t.Setenv("AWS_ACCESS_KEY_ID", "late")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "s")
	if got := sign(); got != "late" {
		t.Errorf("got %s", got)
	}
}

func TestProfiles(t *testing.T) {
	const keys = "aws_access_key_id = base\naws_secret_access_key = hunter2\n"
	isolate(t, "[default]\n"+keys+
		"[profile role]\nrole_arn = one\nsource_profile = default\n"+
		"[profile chained]\nrole_arn = two\nsource_profile = role\n"+
		"[profile own]\nrole_arn = one\nsource_profile = own\n"+keys+
		"[profile denied]\nrole_arn = denied\nsource_profile = default\n"+
		"[profile sourceless]\nrole_arn = one\n"+keys+
		"[profile loop]\nrole_arn = one\nsource_profile = loop\n"+
		"[profile mfa]\nrole_arn = one\nsource_profile = default\nmfa_serial = x\n")
	sts := mock(func(w http.ResponseWriter, r *http.Request) {
		key, _ := scope(r)
		if r.URL.Host != "sts.invalid" || r.FormValue("RoleArn") == "denied" {
			refuse(w, 403, "AccessDenied")
			return
		}
		fmt.Fprintf(w, `<AssumeRoleResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleResult><Credentials>
			<AccessKeyId>%s-%s</AccessKeyId><SecretAccessKey>s</SecretAccessKey></Credentials></AssumeRoleResult></AssumeRoleResponse>`, key, r.FormValue("RoleArn"))
	})
	for name, want := range map[string]string{
		"": "base", "role": "base-one", "chained": "base-one-two", "own": "base-one", "denied": "assuming the role denied: no",
		"sourceless": "or web_identity_token_file", "loop": "leads back to it", "mfa": "use a role without it", "misspelt": "which does not exist",
	} {
		t.Setenv("AWS_PROFILE", name)
		if got := signer(t, Ambient(sts))(); !strings.HasSuffix(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("profile %q: got %s, want %s", name, got, want)
		}
	}
}
