//go:build synctests

package virtual

import (
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/test/harness/wait"
)

func TestEachTestHasItsOwnPorts(t *testing.T) {
	for _, name := range []string{"one", "other"} {
		t.Run(name, func(t *testing.T) {
			Parallel(t, func(t *testing.T) {
				if _, err := sockets.Listen("tcp", "127.0.0.1:9092"); err != nil {
					t.Error(err)
				}
			})
		})
	}
	if sockets.Simulated() != nil {
		t.Error("the network outside a test is simulated")
	}
}

func TestHTTPWaitsInVirtualTime(t *testing.T) {
	Always(t, func(t *testing.T) {
		slow := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { time.Sleep(time.Hour) })
		plain, secure := Server(t, slow), TLSServer(t, slow)
		began := time.Now()
		for url, client := range map[string]*http.Client{plain.URL: http.DefaultClient, secure.URL: secure.Client()} {
			resp, err := client.Get(url)
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
		}
		if took := time.Since(began); took != 2*time.Hour {
			t.Errorf("the requests took %v of virtual time", took)
		}
	})
}

func TestWaitingForAMutexStopsTheClock(t *testing.T) {
	var mu sync.Mutex
	var w watchdog
	var looking sync.WaitGroup
	mu.Lock()
	looking.Go(func() {
		defer mu.Unlock()
		wait.Until(t, "only the goroutine at the mutex stops the clock", func() bool {
			blocking := slices.DeleteFunc(w.goroutines(), goroutine.letsTimePass)
			return len(blocking) == 1 && blocking[0].state == "sync.Mutex.Lock" && !blocking[0].works()
		})
	})
	Test(t, func(*testing.T) {
		w.watch(ownBubble())
		mu.Lock()
		defer mu.Unlock()
	})
	looking.Wait()
}
