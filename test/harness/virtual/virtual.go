package virtual

import (
	"context"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/sim/machine"
)

// lingering is how long goroutines may take to end after a test and its cleanups.
const lingering = 10 * time.Minute

// machines has the *machine.Loopback of each running test, by its bubble.
var machines sync.Map

func init() {
	sockets.Simulate(networkOfCaller)
	// All tests share the default transport, so it must keep no connection of one for another.
	transport := http.DefaultTransport.(*http.Transport)
	transport.DialContext = sockets.Dial
	transport.DisableKeepAlives = true
}

func networkOfCaller() sockets.Network {
	if host, ok := machines.Load(ownBubble()); ok {
		return host.(*machine.Loopback)
	}
	return nil
}

// initResolver makes package net create its channels outside any bubble.
var initResolver = sync.OnceFunc(func() {
	_, _ = net.DefaultResolver.LookupHost(context.Background(), "localhost")
})

// Parallel is Test for a test that may run beside others.
func Parallel(t *testing.T, test func(*testing.T)) {
	t.Helper()
	t.Parallel()
	Test(t, test)
}

// Test runs test in virtual time, which starts at the real time. In its short form, it may take an hour.
func Test(t *testing.T, test func(*testing.T)) {
	t.Helper()
	if !enabled {
		test(t)
		return
	}
	Always(t, func(t *testing.T) {
		if testing.Short() {
			limitTime(t)
		}
		test(t)
	})
}

// Always is Test in virtual time even without the build tag, for a test that sleeps for long, measures
// time or calls synctest.Wait.
func Always(t *testing.T, test func(*testing.T)) {
	t.Helper()
	initResolver()
	w := startWatchdog(t.Name())
	defer w.stop(t)
	start := time.Now().Truncate(time.Second)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(start))
		w.watch(ownBubble())
		startMachine(t)
		test(t)
	})
}

func startMachine(t *testing.T) {
	bubble, host := ownBubble(), machine.NewLoopback()
	if bubble == noBubble {
		t.Fatal("stack traces do not name the synctest bubble; adapt ownBubble to this version of Go")
	}
	machines.Store(bubble, host)
	t.Cleanup(func() {
		host.Close()
		time.Sleep(lingering)
		machines.Delete(bubble)
	})
}

// SetDelay makes what is sent on the test's network from now on arrive after one to two delays. It
// must be called inside Always.
func SetDelay(delay time.Duration) { sockets.Simulated().(*machine.Loopback).SetDelay(delay) }

// Step stands in for T.Run where the parts of a test share a cluster. A part that calls Fatal ends
// the whole test.
func Step(t *testing.T, name string, part func(*testing.T)) {
	t.Helper()
	failedBefore := t.Failed()
	defer func() {
		t.Helper()
		if t.Failed() && !failedBefore {
			t.Logf("the first failure is in step %q", name)
		}
	}()
	part(t)
}

// realName matches the tests that make test runs after the others, few at a time.
var realName = regexp.MustCompile(`^TestReal[A-Z_]`)

// Require fails a test of make test that is about to start a broker on the real clock, unless its
// name says so.
func Require(t testing.TB) {
	t.Helper()
	if !enabled || !testing.Short() || sockets.Simulated() != nil {
		return
	}
	if strings.HasPrefix(t.Name(), "Test") && !realName.MatchString(t.Name()) {
		t.Fatalf("%s starts a broker on the real clock; run it in virtual.Test, or name it TestReal... if it needs real sockets or processes", t.Name())
	}
}
