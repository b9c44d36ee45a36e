package cli

import (
	"fmt"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/moldau/moldau/internal/connect/store"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestSnapshotWaitsForItsTable(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		const other = `{"table": "public.other", "state": "waiting", "reason": "requested", "rows": 0, "estimated_rows": -1}`
		orders := func(state string) string {
			return `[` + other + `, {"table": "public.orders", "state": "` + state + `", "reason": "requested", "rows": 7, "estimated_rows": 9}]`
		}
		var mu sync.Mutex
		var posted []string
		responses := []string{orders("running"), "", orders("done"), orders("cancelled"), orders("cancelled"), orders("running")}
		worker := virtual.Server(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			if r.Method == http.MethodPost {
				body, _ := io.ReadAll(r.Body)
				posted = append(posted, r.URL.Path+" "+string(body))
				w.WriteHeader(http.StatusAccepted)
				return
			}
			if responses[0] == "" {
				w.WriteHeader(http.StatusServiceUnavailable)
				fmt.Fprint(w, `{"error_code": 503, "message": "the task is starting"}`)
			}
			fmt.Fprint(w, responses[0])
			responses = responses[1:]
		}))
		c := startCluster(t)
		snapshot := []string{"connect", "snapshot", "--url", worker.URL, "db"}

		const done = "TABLE          STATE  ROWS  ESTIMATED  REASON\npublic.orders  done   7     9          requested\n"
		if got := c.ok("", append(snapshot, "public.orders", "--wait")...).stdout; got != done {
			t.Errorf("got\n%s", got)
		}
		if got := c.run("", append(snapshot, "public.orders", "--wait")...); !strings.Contains(got.stderr, "the snapshot of public.orders was cancelled") {
			t.Errorf("got %+v", got)
		}
		c.ok("", append(snapshot, "public.orders", "--cancel")...)
		list := decodeJSON[[]store.TableSnapshot](t, c.ok("", append(snapshot, "-o", "json")...).stdout)
		if want := decodeJSON[[]store.TableSnapshot](t, orders("running")); !reflect.DeepEqual(list, want) {
			t.Errorf("got %+v, want %+v", list, want)
		}
		mu.Lock()
		defer mu.Unlock()
		const start = `/connectors/db/snapshots {"table":"public.orders"}`
		if !slices.Equal(posted, []string{start, start, `/connectors/db/snapshots {"table":"public.orders","cancel":true}`}) {
			t.Errorf("the worker got %q", posted)
		}
	})
}
