package httpserver

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/security/certs"
)

// Limits of every service. A handler that streams extends its own write deadline with an
// http.ResponseController.
const (
	BodyBytesMax   = 16 << 20
	headerBytesMax = 64 << 10

	readHeaderTimeout = 10 * time.Second
	readTimeout       = time.Minute
	writeTimeout      = 2 * time.Minute
	idleTimeout       = 2 * time.Minute
	// stopTimeout is how long Stop lets requests finish.
	stopTimeout = 5 * time.Second
)

// Config configures a Server.
type Config struct {
	// CertFile and KeyFile name PEM files. If they are set, the server speaks only HTTPS. New
	// connections get the files' current content.
	CertFile, KeyFile string
	Logger            *slog.Logger
}

// Server serves HTTP on one listener.
type Server struct {
	http   *http.Server
	url    string
	cancel context.CancelFunc // ends the contexts of all requests
	failed chan error
	done   chan struct{} // closed when Serve has returned

	beginStop context.CancelFunc // ends the contexts of streams
}

type stoppingKey struct{}

// StreamContext returns a request's context for a response without a natural end. It ends as soon as
// the server begins to stop, so that Stop does not wait for the stream.
func StreamContext(request context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(request)
	if stopping, ok := request.Value(stoppingKey{}).(context.Context); ok {
		stop := context.AfterFunc(stopping, cancel)
		return ctx, func() { stop(); cancel() }
	}
	return ctx, cancel
}

// Start serves h on l until Stop. It takes ownership of l, also if it fails.
func Start(l net.Listener, h http.Handler, cfg Config) (*Server, error) {
	url := "http://" + l.Addr().String()
	if cfg.CertFile != "" || cfg.KeyFile != "" {
		tlsConfig, err := loadTLS(cfg)
		if err != nil {
			return nil, errors.Join(err, l.Close())
		}
		l, url = tls.NewListener(l, tlsConfig), "https://"+l.Addr().String()
	}
	stopping, beginStop := context.WithCancel(context.Background())
	ctx, cancel := context.WithCancel(context.WithValue(context.Background(), stoppingKey{}, stopping))
	s := &Server{url: url, beginStop: beginStop, cancel: cancel, failed: make(chan error, 1), done: make(chan struct{})}
	conns := newConnections()
	s.http = &http.Server{
		ConnContext:       conns.accepted,
		ConnState:         conns.changed,
		Handler:           logPanics(withDefaults(h), cfg.Logger),
		BaseContext:       func(net.Listener) context.Context { return ctx },
		MaxHeaderBytes:    headerBytesMax,
		ReadHeaderTimeout: readHeaderTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		// Any peer can cause these lines, for example with a failed TLS handshake.
		ErrorLog: slog.NewLogLogger(cfg.Logger.Handler(), slog.LevelDebug),
	}
	go func() {
		defer close(s.done)
		if err := s.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			s.failed <- fmt.Errorf("HTTP listener %s: %w", url, err)
		}
	}()
	return s, nil
}

func loadTLS(cfg Config) (*tls.Config, error) {
	certFile, keyFile := cfg.CertFile, cfg.KeyFile
	if certFile == "" || keyFile == "" {
		return nil, errors.New("HTTPS needs both a certificate file and a key file; set both or neither")
	}
	source, err := certs.Open(certs.Settings{CertificateFile: certFile, KeyFile: keyFile}, func(err error) {
		if err != nil {
			cfg.Logger.Warn("cannot reload the HTTPS certificate; keeping the previous one", "file", certFile, "err", err)
		} else {
			cfg.Logger.Info("reloaded the HTTPS certificate", "file", certFile)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("cannot load the HTTPS certificate %s with key %s: %w; both must be PEM files, the key unencrypted", certFile, keyFile, err)
	}
	return source.Server(tls.NoClientCert), nil
}

// URL returns the scheme and the address that the server listens on.
func (s *Server) URL() string { return s.url }

// Failed receives an error if the listener fails before Stop.
func (s *Server) Failed() <-chan error { return s.failed }

// Stop closes the listener and lets requests in progress finish. After five seconds, or when ctx
// ends, it cancels them and closes their connections.
func (s *Server) Stop(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	s.beginStop()
	err := s.http.Shutdown(ctx)
	s.cancel()
	if ctx.Err() != nil {
		err = s.http.Close()
	}
	<-s.done
	return err
}

// ListenNext listens on the first free port of host from port upwards. It is for conveniences of
// `moldau dev`, which must not fail because another program has their usual port.
func ListenNext(host string, port int, except ...int) (l net.Listener, err error) {
	const attempts = 100
	for p := port; p < port+attempts; p++ {
		if slices.Contains(except, p) {
			continue
		}
		if l, err = sockets.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(p))); err == nil {
			return l, nil
		}
	}
	return nil, fmt.Errorf("no free port from %d to %d: %w", port, port+attempts-1, err)
}
