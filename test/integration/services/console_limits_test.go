package services

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/console"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestUsersCannotKeepAnAdministratorOut(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := startSite(t, console.Config{RecheckInterval: time.Hour}, embedded.User("nobody", "nobody-secret"))
		const take = "/api/v1/test/take"
		small := budget.NewLimit(2, "things", 0)
		s.addRoute(take, func(ctx context.Context, w http.ResponseWriter) {
			_, err := small.Take(ctx, 1)
			fmt.Fprint(w, "taken: ", err == nil)
		})
		nobody, ann, bob, root := basic("nobody", "nobody-secret"), basic("ann", "ann-secret"), basic("bob", "bob-secret"), basic("root", "root-secret")
		b := s.browser()

		for range httpserver.RequestsMax / 2 {
			if resp := b.open(http.MethodGet, streamPath, "", nobody); resp.StatusCode != http.StatusOK {
				t.Fatalf("a request within the share: %s", resp.Status)
			}
		}
		b.get(topicsPath, "429", nobody)
		s.browser().logIn("nobody", "nobody-secret", "200").get(topicsPath, "limit on requests is reached")
		b.get(topicsPath, "200 [anns]", ann)

		// Once users have all of a limit, only an administrator gets more.
		b.get(take, "taken: true", ann)
		b.get(take, "taken: true", bob)
		b.get(take, "taken: false", bob)
		s.browser().logIn("root", "root-secret", "200").get(take, "taken: true")

		// A stranger behind the same proxy uses up the failed logins of the address.
		for i := 0; b.open(http.MethodGet, topicsPath, "", basic(strings.Repeat("x", i+1), "wrong")).StatusCode != http.StatusTooManyRequests; i++ {
		}
		b.get(topicsPath, "200 [", root)
	})
}
