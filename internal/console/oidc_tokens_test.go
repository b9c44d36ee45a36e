package console

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"golang.org/x/oauth2"

	"github.com/moldau/moldau/internal/base/synctest"
)

// handlerTransport serves requests without a network, so that they work in a synctest bubble.
type handlerTransport http.HandlerFunc

func (h handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h(w, r)
	return w.Result(), nil
}

func TestTokensBridgeAnOutageOfTheProvider(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		status, ended := http.StatusServiceUnavailable, false
		ctx := context.WithValue(t.Context(), oauth2.HTTPClient, &http.Client{Transport: handlerTransport(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(status)
			_, _ = w.Write([]byte(`{"access_token":"second","expires_in":60}`))
		})})
		client := &oauth2.Config{Endpoint: oauth2.Endpoint{TokenURL: "https://provider.example/token"}}
		first := &oauth2.Token{AccessToken: "first", RefreshToken: "refresh", Expiry: time.Now().Add(time.Minute)}
		tokens := newTokenSource(ctx, client, first, func() { ended = true })
		for i, step := range []struct {
			after  time.Duration
			status int
			want   string
		}{
			{50 * time.Second, http.StatusServiceUnavailable, "first"},
			{20 * time.Second, http.StatusServiceUnavailable, ""},
			{refreshPause, http.StatusOK, "second"},
			{50 * time.Second, http.StatusBadRequest, ""},
		} {
			time.Sleep(step.after)
			status = step.status
			if got, err := tokens.access(ctx); got != step.want || (err != nil) != (got == "") || ended != (status == http.StatusBadRequest) {
				t.Fatalf("step %d: token %q, %v; the session has ended: %t", i, got, err, ended)
			}
		}
	})
}

func TestTokenWithoutExpiresInIsRefreshed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newToken := func() string {
			return "h." + base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"exp":%d}`, time.Now().Add(time.Minute).Unix())) + ".s"
		}
		ctx := context.WithValue(t.Context(), oauth2.HTTPClient, &http.Client{Transport: handlerTransport(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"access_token":%q}`, newToken())
		})})
		client := &oauth2.Config{Endpoint: oauth2.Endpoint{TokenURL: "https://provider.example/token"}}
		tokens := newTokenSource(ctx, client, &oauth2.Token{AccessToken: newToken(), RefreshToken: "refresh"}, func() { t.Error("the session has ended") })
		for i := range 2 {
			time.Sleep(50 * time.Second)
			if got, err := tokens.access(ctx); got != newToken() {
				t.Errorf("refresh %d: %q, %v", i+1, got, err)
			}
		}
	})
}
