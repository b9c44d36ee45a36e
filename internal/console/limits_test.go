package console_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/client/httpserver"
)

func TestUsersCannotKeepAnAdministratorOut(t *testing.T) {
	t.Parallel()
	s := startSite(t, settings.OIDC{}, embedded.User("nobody", "nobody-secret"))
	s.console.SetRecheckInterval(time.Hour)
	small := budget.NewLimit(2, "things", 0)
	s.console.AddRoute("/test/take", func(ctx context.Context, w http.ResponseWriter) {
		_, err := small.Take(ctx, 1)
		fmt.Fprint(w, "taken: ", err == nil)
	})
	nobody, ann, bob, root := basic("nobody", "nobody-secret"), basic("ann", "ann-secret"), basic("bob", "bob-secret"), basic("root", "root-secret")
	b := s.browser()

	for range httpserver.RequestsMax / 2 {
		if resp := b.open(http.MethodGet, stream, "", nobody); resp.StatusCode != http.StatusOK {
			t.Fatalf("a request within the share: %s", resp.Status)
		}
	}
	b.get(topics, "429", nobody)
	s.browser().logIn("nobody", "nobody-secret", "200").get(topics, "limit on requests is reached")
	b.get(topics, "200 [anns]", ann)

	// Once users have all of a limit, only an administrator gets more.
	const take = "/api/v1/test/take"
	b.get(take, "taken: true", ann)
	b.get(take, "taken: true", bob)
	b.get(take, "taken: false", bob)
	s.browser().logIn("root", "root-secret", "200").get(take, "taken: true")

	// A stranger behind the same proxy uses up the failed logins of the address.
	for i := 0; b.open(http.MethodGet, topics, "", basic(strings.Repeat("x", i+1), "wrong")).StatusCode != http.StatusTooManyRequests; i++ {
	}
	b.get(topics, "200 [", root)
}
