package remote

import (
	"net"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
)

// DevHost is the address that all servers of moldau dev listen on.
const DevHost = "127.0.0.1"

// DevAddress returns the HOST:PORT of a server of moldau dev.
func DevAddress(port int) string { return net.JoinHostPort(DevHost, strconv.Itoa(port)) }

// isDevCluster reports whether seeds look like the brokers of moldau dev: all are on this machine,
// and one has the default port.
func isDevCluster(seeds []string) bool {
	found := false
	for _, seed := range seeds {
		host, port, _ := net.SplitHostPort(seed)
		if !isLoopback(host) {
			return false
		}
		found = found || port == defaultPort
	}
	return found
}

// IsDefaultTarget reports whether a command without --brokers connects to exactly these brokers.
func IsDefaultTarget(env *command.Env, brokers string) bool {
	client := Brokers{Env: env}
	client.Add(new(cobra.Command))
	seeds, err := client.Seeds()
	return err == nil && strings.Join(seeds, ",") == brokers
}
