package remote

import (
	"net"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
)

const DevHost = "127.0.0.1"

func DevAddress(port int) string { return net.JoinHostPort(DevHost, strconv.Itoa(port)) }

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
