package nodecmd

import (
	"fmt"
	"math"
	"net"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/httpserver"
)

const (
	httpListener = "http.listener"
	devHTTPPort  = 8080
	// httpPortAuto is the value of --http-port if it is not given.
	httpPortAuto = -1
	// httpPortRange is how far above its first port httpserver.ListenNext looks.
	httpPortRange = 100
)

// firstHTTPPort returns where to look for a free HTTP port: at 8080, or above those of Kafka's
// listeners if they are near it, because they are opened later.
func firstHTTPPort(kafkaPorts []int) int {
	first := devHTTPPort
	for _, port := range slices.Sorted(slices.Values(kafkaPorts)) {
		if port >= first && port < first+httpPortRange {
			first = port + 1
		}
	}
	return first
}

// loadSingle returns the configuration of a single node.
func (f *devFlags) loadSingle(env *command.Env, entries []settings.Entry) (*config.Broker, error) {
	if f.httpPort != httpPortAuto {
		return f.load(env, append(entries, devSetting(httpListener, remote.DevAddress(f.httpPort))))
	}
	cfg, err := f.load(env, entries)
	if err != nil || f.overridden(httpListener) {
		return cfg, err
	}
	var ports []int
	for _, l := range slices.Concat(cfg.Listeners, cfg.ControllerListeners) {
		ports = append(ports, int(l.Port))
	}
	if cfg, err = f.load(env, append(entries, devSetting(httpListener, remote.DevAddress(firstHTTPPort(ports))))); err != nil {
		return nil, err
	}
	cfg.HTTP.NextFreePort = true
	return cfg, nil
}

func (f *devFlags) overridden(setting string) bool {
	overrides, _ := settings.ReadOverrides(f.overrides) // load has reported any error
	return slices.ContainsFunc(overrides, func(o settings.Entry) bool { return o.Name == setting })
}

// httpPorts returns one port for each node of a cluster whose controllers have the given ports.
func (f *devFlags) httpPorts(controllerPorts []int) ([]int, error) {
	kafkaPorts := slices.Clone(controllerPorts)
	for i := range f.nodes {
		kafkaPorts = append(kafkaPorts, f.port+i)
	}
	next := f.httpPort
	if next == httpPortAuto {
		next = firstHTTPPort(kafkaPorts)
	}
	var ports []int
	for i := range f.nodes {
		if f.httpPort > 0 {
			ports = append(ports, next+i)
			continue
		}
		l, err := httpserver.ListenNext(remote.DevHost, next)
		if err != nil {
			return nil, fmt.Errorf("cannot find a port for HTTP: %w; choose one with --http-port", err)
		}
		defer l.Close() // held until all are chosen, so that they differ
		ports = append(ports, l.Addr().(*net.TCPAddr).Port)
	}
	return ports, nil
}

func (f *devFlags) checkHTTPPort() error {
	if last := math.MaxUint16 - f.nodes + 1; f.httpPort < httpPortAuto || f.httpPort > last {
		return command.Usagef("--http-port %d: it must be between 0 and %d", f.httpPort, last)
	}
	return nil
}

// httpURL returns the URL of a node whose port is not 0, or "" if it has no HTTP listener.
func httpURL(cfg config.HTTP) string {
	switch {
	case cfg.Address == "":
		return ""
	case cfg.CertFile != "":
		return "https://" + cfg.Address
	}
	return "http://" + cfg.Address
}

// metricsURLs lists the metrics of the nodes that have a URL.
func metricsURLs(nodes []string) string {
	var urls []string
	for _, url := range nodes {
		if url != "" {
			urls = append(urls, url+"/metrics")
		}
	}
	return strings.Join(urls, ", ")
}
