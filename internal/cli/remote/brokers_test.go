package remote

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/cli/clitest"
	"github.com/moldau/moldau/internal/cli/command"
)

// TestDialPastSilence: a broker that takes connections and stands still is in nobody's way, wherever it is named.
func TestDialPastSilence(t *testing.T) {
	cfg := &config.Broker{NodeID: 1, Listeners: []config.Listener{{Port: 1}}, Voters: []config.Voter{{ID: 1}}}
	env := &command.Env{Dial: func(_ context.Context, _, address string) (net.Conn, error) {
		if strings.HasPrefix(address, "still:") {
			ours, _ := net.Pipe()
			return ours, nil
		}
		return clitest.DialFake(cfg, ""), nil
	}}
	f := Brokers{Env: env, Addrs: "still:1,well:1,still:2", Timeout: time.Hour}
	client, err := f.Dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	client.Close()
}

func TestSeeds(t *testing.T) {
	for brokers, want := range map[string]string{
		"a, b:1 c:2":                          "a:9092 b:1 c:2",
		"::1,[::2],[::3]:1":                   "[::1]:9092 [::2]:9092 [::3]:1",
		"PLAINTEXT://a:1,internal://[::1]:2/": "a:1 [::1]:2",
		"kafka://a":                           "a:9092",
		"a:1,SASL_SSL://b:2":                  "a:1 b:2",
		"ssl://a:1,PLAINTEXT://b:2":           "--brokers has both SSL and PLAINTEXT; name listeners of one protocol",
		"https://a:1":                         "--brokers https://a:1: https is not supported; give the HOST:PORT of a Kafka listener",
		"a:90920":                             "--brokers a:90920: the port must be a number between 1 and 65535",
	} {
		seeds, err := (&Brokers{Addrs: brokers}).Seeds()
		got := strings.Join(seeds, " ")
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s: %s, want %s", brokers, got, want)
		}
	}
}
