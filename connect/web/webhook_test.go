package web

import (
	"context"
	"crypto/x509"
	"errors"
	"io"
	"net/http"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

func freeAddress(t *testing.T) string {
	l, err := sockets.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

type testWebhook struct {
	*webhook
	url    string
	client *http.Client
	close  func() error
}

// sender returns a testWebhook that can only post, to HOST:PORT/PATH.
func sender(target string) *testWebhook {
	return &testWebhook{url: "http://" + target, client: &http.Client{Transport: sockets.ForHTTP(&http.Transport{DisableKeepAlives: true})}}
}

func openWebhook(t *testing.T, entries ...string) *testWebhook {
	t.Helper()
	c, err := connector(Webhook, append(entries, "topic=t")...)
	if err != nil {
		t.Fatal(err)
	}
	c.Config["http.listener"] = "127.0.0.1:0"
	source, err := Webhook.NewSource(t.Context(), &connect.SourceTask{Task: connect.Task{Connector: c}})
	if err != nil {
		t.Fatal(err)
	}
	w := sender(strings.TrimPrefix(source.(*webhook).server.URL(), "http://"))
	w.webhook, w.close = source.(*webhook), sync.OnceValue(source.Close)
	t.Cleanup(func() { _ = w.close() })
	return w
}

// post sends a request in the background. Its body has no declared length. The status is 0 if there
// is no response.
func (w *testWebhook) post(ctx context.Context, body string, headers ...string) <-chan int {
	req, _ := http.NewRequestWithContext(ctx, http.MethodPost, w.url, io.MultiReader(strings.NewReader(body)))
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		if req.Header.Add(name, value); name == "Host" {
			req.Host = value
		}
	}
	status := make(chan int, 1)
	go func() { status <- statusOf(w.client.Do(req)) }()
	return status
}

func statusOf(resp *http.Response, err error) int {
	if err != nil {
		return 0
	}
	resp.Body.Close()
	return resp.StatusCode
}

// exchange posts a request and acknowledges its record, if it yields one.
func (w *testWebhook) exchange(t *testing.T, body string, headers ...string) (status int, records []connect.Record) {
	ctx, responded := context.WithCancel(t.Context())
	go func() {
		defer responded()
		status = <-w.post(ctx, body, headers...)
	}()
	for ctx.Err() == nil {
		if batch, _ := w.Poll(ctx); batch.Done != nil {
			records = append(records, batch.Records...)
			batch.Done(connect.Receipt{Offsets: make([]int64, len(batch.Records))})
		}
	}
	return status, records
}

func (w *testWebhook) poll(t *testing.T) (batch connect.Batch) {
	t.Helper()
	wait.Until(t, "there is a record", func() bool {
		batch, _ = w.Poll(t.Context())
		return len(batch.Records) > 0
	})
	return batch
}

func wantStatus(t *testing.T, what string, got, want int) {
	t.Helper()
	if got != want {
		t.Errorf("%s: status %d, want %d", what, got, want)
	}
}

func TestWebhookRespondsWithTheOutcome(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := openWebhook(t)
		for want, receipt := range map[int]connect.Receipt{200: {Offsets: []int64{0}}, 422: {Offsets: []int64{-1}}, 503: {Err: errors.New("lost")}} {
			status := w.post(t.Context(), "a")
			w.poll(t).Done(receipt)
			wantStatus(t, "after a receipt", <-status, want)
		}
		status := w.post(t.Context(), "a")
		wait.Until(t, "the request waits", func() bool { return len(w.queue) == 1 })
		if err := w.close(); err != nil {
			t.Error(err)
		}
		wantStatus(t, "at Close", <-status, 503)
	})
}

func TestWebhookTimesOut(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := openWebhook(t, "request.timeout.ms=50")
		// 408 is for a body that was slower than that.
		if status := <-w.post(t.Context(), "a"); status != 503 && status != 408 {
			t.Errorf("status %d without a Poll", status)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		for len(w.queue) > 0 {
			if batch, _ := w.Poll(ctx); len(batch.Records) > 0 {
				t.Error("the record of a request that has failed is written")
			}
		}
		if len(w.slots) > 0 {
			t.Error("the request still counts as waiting")
		}
	})
}

func TestWebhookBoundsWaitingRequests(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := openWebhook(t, "max.waiting.requests=1")
		ctx, leave := context.WithCancel(t.Context())
		first := w.post(ctx, "a")
		batch := w.poll(t)
		leave()
		<-first
		status, records := w.exchange(t, "b")
		if wantStatus(t, "while a record is unsettled", status, 503); len(records) > 0 {
			t.Error("the request was taken")
		}
		batch.Done(connect.Receipt{Offsets: []int64{0}})
		status, _ = w.exchange(t, "c")
		wantStatus(t, "afterwards", status, 200)
	})
}

func TestWebhookRecord(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		text := func(s string) connect.Data { return connect.Data{Schema: stringSchema, Value: s} }
		_, got := openWebhook(t, "key.header=x-id", "record.headers=x-tag,X-Absent").exchange(t, "\xff\x00", "X-Id: 7", "X-Tag: a", "X-Tag: b", "X-Other: c")
		want := []connect.Record{{
			Topic: "t", Key: text("7"), Value: connect.Data{Schema: bytesSchema, Value: []byte("\xff\x00")},
			Headers: []connect.Header{{Key: "x-tag", Value: text("a")}, {Key: "x-tag", Value: text("b")}},
		}}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
		_, got = openWebhook(t, "body.format=json", "value.converter=Json").exchange(t, `{"n":1}`)
		if want := []connect.Record{{Topic: "t", Value: connect.Data{Value: map[string]any{"n": int64(1)}}}}; !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

func TestWebhookChecksRequests(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		// Test case 2 of RFC 4231.
		const secret, signed = "auth.hmac.secret=Jefe", "what do ya want for nothing?"
		const signature = "X-Hub-Signature-256: sha256=5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843"
		for _, c := range []struct {
			entries, body, header string
			want                  int
		}{
			{"auth.token=right", "a", "Authorization: bearer right", 200},
			{"auth.token=right", "a", "Authorization: Bearer righ", 401},
			{"auth.token=right", "a", "", 401},
			{"auth.token=right auth.token.header=X-Token", "a", "X-Token: right", 200},
			{secret, signed, signature, 200},
			{secret, signed, "X-Hub-Signature-256: W9zBRr9gdU5qBCQmCJV1x1oAPwidJzmDnexYuWTsOEM=", 200},
			{secret, signed + "!", signature, 401},
			{secret, signed, "", 401},
			{secret + " auth.token=right", signed, signature, 401},
			{"", "a", "Sec-Fetch-Site: cross-site", 403},
			{"", "a", "Origin: http://other.example", 403},
			{"", "a", "Host: hooks.example", 403},
			{"http.allowed.hosts=hooks.example", "a", "Host: hooks.example", 200},
			{"http.path=/other", "a", "", 404},
			{"", "a", "Content-Encoding: gzip", 415},
			{"max.body.bytes=3", "abc", "", 200},
			{"max.body.bytes=3", "abcd", "", 413},
			{"max.body.bytes=3 key.header=K", "abc", "K: d", 413},
			{"max.body.bytes=3 key.header=K", "", "K: longer", 413},
			{"key.header=K", "a", "K: \xff", 400},
			{"body.format=json value.converter=Json", "{", "", 400},
			{"body.format=json value.converter=Json", "null", "", 400},
		} {
			w, headers := openWebhook(t, strings.Fields(c.entries)...), []string{c.header}
			if c.header == "" {
				headers = nil
			}
			if status, records := w.exchange(t, c.body, headers...); status != c.want || (len(records) == 1) != (status == 200) || len(w.slots) > 0 {
				t.Errorf("%+v: status %d with %d records", c, status, len(records))
			}
		}
		w := openWebhook(t)
		wantStatus(t, "GET", statusOf(w.client.Get(w.url)), 405)
	})
}

func TestWebhookServesHTTPS(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		donor := virtual.TLSServer(t, nil)
		key, err := x509.MarshalPKCS8PrivateKey(donor.TLS.Certificates[0].PrivateKey)
		if err != nil {
			t.Fatal(err)
		}
		w := openWebhook(t, certificateSetting+"="+writePEM(t, "CERTIFICATE", donor.Certificate().Raw), keySetting+"="+writePEM(t, "PRIVATE KEY", key))
		w.url, w.client = strings.Replace(w.url, "http", "https", 1), donor.Client()
		status, _ := w.exchange(t, "a")
		wantStatus(t, "over HTTPS", status, 200)
	})
}

func TestWebhookValidate(t *testing.T) {
	checkValidation(t, Webhook, "topic=t", map[string]string{
		"auth.token=x":                     "",
		"auth.token=":                      "auth.token",
		"auth.hmac.secret=":                "auth.hmac.secret",
		"http.listener=:8090":              "http.listener",
		"http.listener=":                   "http.listener",
		"http.path=hooks":                  "http.path",
		"record.headers=X-A,authorization": "record.headers",
		"auth.token.header=T key.header=t": "key.header",
		"body.format=json":                 "body.format",
		"max.body.bytes=99999999":          "max.body.bytes",
		certificateSetting + "=cert.pem":   keySetting,
	})
	if c, _ := connector(Webhook, "topic=t"); !strings.HasPrefix(c.Config["http.listener"], "127.0.0.1:") {
		t.Errorf("the default listener is %s", c.Config["http.listener"])
	}
}

func TestWebhookRejectsTwoKeys(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		status, _ := openWebhook(t, "key.header=X-Id").exchange(t, "a", "X-Id: 1", "X-Id: 2")
		wantStatus(t, "two keys", status, http.StatusBadRequest)
	})
}
