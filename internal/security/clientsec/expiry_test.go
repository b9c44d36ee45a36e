package clientsec

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
)

func TestLifetimeOfATokenWithoutExpiresIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		expiringIn := func(d time.Duration) string {
			return "h." + base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"exp":%d}`, time.Now().Add(d).Unix())) + ".s"
		}
		for body, want := range map[string]time.Duration{
			`{"access_token":"` + expiringIn(time.Hour) + `"}`:                 time.Hour,
			`{"id_token":"` + expiringIn(10*time.Second) + `"}`:                10 * time.Second,
			`{"access_token":"` + expiringIn(time.Hour) + `","expires_in":60}`: time.Minute,
			`{"access_token":"` + expiringIn(-time.Hour) + `"}`:                tokenLifetimeDefault,
			`{"access_token":"opaque"}`:                                        tokenLifetimeDefault,
		} {
			_, got, err := parseTokenResponse(&http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(body))})
			if got != want || err != nil {
				t.Errorf("%s: %v, %v; want %v", body, got, err, want)
			}
		}
	})
}

func TestAudienceIsSentToTheTokenEndpoint(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"access_token":"for %s"}`, r.PostFormValue("audience"))
	}))
	defer server.Close()
	e := must(newTokenEndpoint(Settings{TokenURL: server.URL, "sasl.oauthbearer.audience": "kafka"}, map[string]string{"clientId": "a", "clientSecret": "b"}))
	if got, err := e.token(t.Context()); got != "for kafka" {
		t.Errorf("got %q, %v", got, err)
	}
}

func FuzzTokenExpiry(f *testing.F) {
	f.Add(`{"exp":1e300}`)
	f.Fuzz(func(t *testing.T, claims string) {
		if got := TokenExpiry("h." + base64.URLEncoding.EncodeToString([]byte(claims)) + ".s"); !got.IsZero() && got.Unix() < 0 {
			t.Errorf("%s expires at %v", claims, got)
		}
	})
}
