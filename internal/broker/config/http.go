package config

import (
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/base/settings"
)

// HTTP configures a node's listener for metrics and health checks.
type HTTP struct {
	// Address is HOST:PORT as package net takes it, or "" for no listener and no metrics.
	Address string
	// NextFreePort lets the node take a higher port if that of Address is in use. It is no setting:
	// only moldau dev asks for it.
	NextFreePort bool

	CertFile, KeyFile string // both or neither
	Pprof             bool

	PartitionMetrics bool
	SeriesMax        int // of one metric
}

func (b *Broker) resolveHTTP() error {
	const name, cert, key = "http.listener", "http.tls.certificate.file", "http.tls.key.file"
	v := &b.values
	b.HTTP = HTTP{
		CertFile: v.str(cert), KeyFile: v.str(key), Pprof: v.flag("http.pprof.enable"),
		PartitionMetrics: v.flag("metrics.per.partition.enable"), SeriesMax: int(v.number("metrics.max.series")),
	}
	text := v.str(name)
	if text == "" {
		return nil
	}
	host, port, err := splitHostPort(text)
	if err != nil || port > 65535 || strings.ContainsAny(host, "/@ ") {
		return b.problem(name, "%q is not HOST:PORT; write for example 127.0.0.1:8080, or :8080 for all interfaces", text)
	}
	if err := settings.CheckHost(host); err != nil {
		return b.problem(name, "%q: %v", text, err)
	}
	everywhere := func(host string) bool { return host == "" || isAny(host) }
	for _, l := range slices.Concat(b.Listeners, b.ControllerListeners) {
		if port != 0 && l.Port == port && (l.Host == host || everywhere(l.Host) || everywhere(host)) {
			return b.problem(name, "port %d is also that of the listener %s; HTTP needs a port of its own", port, l)
		}
	}
	switch {
	case b.HTTP.CertFile != "" && b.HTTP.KeyFile == "":
		return b.problem(cert, "HTTPS also needs %s; set both or neither", key)
	case b.HTTP.CertFile == "" && b.HTTP.KeyFile != "":
		return b.problem(key, "HTTPS also needs %s; set both or neither", cert)
	}
	b.HTTP.Address = Listener{Host: host, Port: port}.Address()
	return nil
}
