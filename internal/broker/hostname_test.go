package broker

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"testing"

	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/virtual"
)

// names is a resolver: the addresses of names, and the names of addresses.
type names struct {
	addresses map[string]string
	of        map[string][]string
}

func (n names) LookupNetIP(_ context.Context, _, host string) ([]netip.Addr, error) {
	addr, ok := n.addresses[host]
	if !ok {
		return nil, errors.New("no such host")
	}
	return []netip.Addr{netip.MustParseAddr("2001:db8::1"), netip.MustParseAddr(addr)}, nil
}

func (n names) LookupAddr(_ context.Context, addr string) ([]string, error) { return n.of[addr], nil }

// Without a host in listeners a broker registers the name that others know its machine by, as Apache Kafka does.
func TestRegistersFullHostname(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		short, err := os.Hostname()
		if err != nil {
			t.Fatal(err)
		}
		const pod, full = "10.0.0.5", "kafka-0.kafka.ns.svc.cluster.local"
		for what, c := range map[string]struct {
			names names
			want  string
		}{
			"a pod":                     {names{map[string]string{short: pod, full: pod}, map[string][]string{pod: {full, short}}}, full},
			"of a name server":          {names{map[string]string{short: pod, full: pod}, map[string][]string{pod: {full + "."}}}, full},
			"an address without a name": {names{map[string]string{short: pod}, nil}, pod},
			"a name of another address": {names{map[string]string{short: pod, full: "10.0.0.6"}, map[string][]string{pod: {full}}}, pod},
			"localhost":                 {names{map[string]string{short: "127.0.0.1", "localhost": "127.0.0.1"}, map[string][]string{"127.0.0.1": {"localhost", short}}}, short},
			"an own name for itself":    {names{map[string]string{short: "127.0.1.1", full: "127.0.1.1"}, map[string][]string{"127.0.1.1": {full, short}}}, short},
			"a name without an address": {names{}, short},
		} {
			b := newTestBroker(t, vfs.NewMem(), [2]string{"listeners", "PLAINTEXT://:9092"})
			b.deps.Resolver = c.names
			if got := b.brokerRole.endpoints(); len(got) != 1 || got[0].Host != c.want {
				t.Errorf("%s: %v, want %s", what, got, c.want)
			}
		}
	})
}
