package service

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strconv"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/base/sockets"
)

// A Listener is an open port of the REST API.
type Listener struct {
	net.Listener
	TLS bool
}

// listen opens the listeners of a worker's settings.
func listen(cfg connect.Config) (listeners []Listener, err error) {
	for _, text := range cfg.List("listeners") {
		l, err := listenAt(text, cfg)
		if err != nil {
			for _, l := range listeners {
				l.Close()
			}
			return nil, fmt.Errorf("listeners: %s: %w", text, err)
		}
		listeners = append(listeners, l)
	}
	if len(listeners) == 0 {
		return nil, errors.New("listeners is empty; name one, such as http://127.0.0.1:8083")
	}
	return listeners, nil
}

func listenAt(text string, cfg connect.Config) (Listener, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Port() == "" {
		return Listener{}, errors.New("write it as http://HOST:PORT or https://HOST:PORT")
	}
	if u.Scheme == "https" && cfg["listeners.https.certificate.file"] == "" {
		return Listener{}, errors.New("set listeners.https.certificate.file and listeners.https.key.file to PEM files")
	}
	l, err := sockets.Listen("tcp", u.Host)
	if err != nil {
		return Listener{}, fmt.Errorf("%w; choose another address", err)
	}
	return Listener{l, u.Scheme == "https"}, nil
}

// workerID returns the name of a worker in statuses. Workers that listen on loopback can be on
// different machines, so they go by the machine's name too.
func workerID(cfg connect.Config, l Listener) string {
	at := l.Addr().(*net.TCPAddr)
	host := at.IP.String()
	if name, err := os.Hostname(); err == nil && (at.IP.IsUnspecified() || at.IP.IsLoopback()) {
		host = name
	}
	return net.JoinHostPort(cmp.Or(cfg["rest.advertised.host.name"], host), cmp.Or(cfg["rest.advertised.port"], strconv.Itoa(at.Port)))
}
