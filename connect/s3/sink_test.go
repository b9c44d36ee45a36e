package s3

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/test/harness/virtual"
)

// connector returns a sink whose server responds to all requests with handler.
func connector(t *testing.T, handler http.HandlerFunc, entries ...string) *connect.Connector {
	server := virtual.Server(t, handler)
	raw := map[string]string{bucketSetting: "bucket", urlSetting: server.URL, keySetting: "key", secretSetting: "hunter2", "flush.size": "1"}
	for _, entry := range entries {
		name, value, _ := strings.Cut(entry, "=")
		raw[name] = value
	}
	cfg, err := sinkSettings.Parse(raw)
	if err != nil {
		t.Fatal(err)
	}
	return &connect.Connector{Name: "c", Config: cfg}
}

func refuse(status int, code string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>no</Message></Error>", code)
	}
}

func TestValidation(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		acceptAll := func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<ListBucketResult></ListBucketResult>") }
		for _, c := range []struct {
			handler     http.HandlerFunc
			entry, want string
		}{
			{refuse(404, "NoSuchBucket"), "", "s3.bucket.name: there is no such bucket; create it: aws s3 mb s3://bucket"},
			{refuse(403, "AccessDenied"), "", "s3:DeleteObject on arn:aws:s3:::bucket/*"},
			{refuse(403, "AccessDenied"), "s3.acl.canned=private", "s3:PutObjectAcl"},
			{refuse(403, "AccessDenied"), "", "kms:GenerateDataKey and kms:Decrypt"},
			{refuse(301, "PermanentRedirect"), "", "s3.region: "},
			{acceptAll, "", "ignores If-None-Match"},
			{acceptAll, "store.url=http://key:hunter2@127.0.0.1", "store.url: it must be"},
			{acceptAll, "schema.compatibility=BACKWARD", "schema.compatibility: only NONE"},
			{acceptAll, "s3.credentials.provider.sts.role.arn=x", "s3.credentials.provider.sts.role.arn: this setting is not supported"},
			{acceptAll, "behavior.on.null.values=write", "only JsonFormat"},
		} {
			err := Sink.Validate(t.Context(), connector(t, c.handler, c.entry))
			if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
				t.Errorf("got %v, want %s", err, c.want)
			}
		}
	})
}

// If this passed for a success, the only copy of a file would be deleted next.
func TestCopyThatFailsWithStatus200(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		store, err := newStore(connector(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPut && (r.Header.Get("X-Amz-Server-Side-Encryption") != "AES256" || r.Header.Get("X-Amz-Acl") != "private") {
				t.Errorf("the copy has the headers %v", r.Header)
			}
			w.Header().Set("Last-Modified", "Mon, 02 Jan 2006 15:04:05 GMT")
			refuse(http.StatusOK, "InternalError")(w, r)
		}, "s3.ssea.name=AES256", "s3.acl.canned=private").Config)
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		if err := store.Publish(t.Context(), "from", "to"); !connect.IsRetriable(err) {
			t.Errorf("got %v, want a retriable error", err)
		}
	})
}

// These make no request.
func TestEndpointsThatCannotWork(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		for endpoint, want := range map[string]string{
			"https://storage.googleapis.com":     "store.url: the sink cannot write to Google Cloud Storage",
			"https://s3.eu-west-1.amazonaws.com": "s3.region: it is us-east-2, but store.url is in eu-west-1",
		} {
			cfg := connect.Config{bucketSetting: "bucket", urlSetting: endpoint, regionSetting: "us-east-2", keySetting: "key", secretSetting: "secret"}
			store, err := newStore(cfg)
			if err == nil {
				err = store.checkRegion(cfg)
			}
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v", endpoint, err)
			}
		}
	})
}

func TestExistsWithListingLimitedToAPrefix(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		store, err := newStore(connector(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodHead {
				w.WriteHeader(http.StatusForbidden)
				return
			}
			fmt.Fprint(w, "<ListBucketResult><Contents><Key>a.json.gz</Key></Contents></ListBucketResult>")
		}).Config)
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		if exists, err := store.Exists(t.Context(), "a.json"); exists || err != nil {
			t.Errorf("got %v, %v", exists, err)
		}
	})
}
