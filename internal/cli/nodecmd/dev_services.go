package nodecmd

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/httpserver"
)

// devServiceFlags place one of the services that dev runs beside the brokers.
type devServiceFlags struct {
	name, noun string // in flags, and in sentences
	usualPort  int
	port       int
	off        bool
}

func (f *devServiceFlags) add(cmd *cobra.Command, name, noun string, usualPort int) {
	f.name, f.noun, f.usualPort = name, noun, usualPort
	cmd.Flags().IntVar(&f.port, name+"-port", httpPortAuto, fmt.Sprintf("port of the %s; 0 picks a free one, and -1 takes %d or the next free one", noun, usualPort))
	cmd.Flags().BoolVar(&f.off, "no-"+name, false, "run no "+noun)
}

func (f *devServiceFlags) check() error {
	if f.port < httpPortAuto || f.port > math.MaxUint16 {
		return command.Usagef("--%s-port %d: it must be between 0 and %d", f.name, f.port, math.MaxUint16)
	}
	return nil
}

// listen returns nil if the service is off or has no port, which does not stop the brokers.
func (f *devServiceFlags) listen(reserved []int, logger *slog.Logger) (l net.Listener) {
	var err error
	switch {
	case f.off:
	case f.port == httpPortAuto:
		l, err = httpserver.ListenNext(remote.DevHost, f.usualPort, reserved...)
	default:
		l, err = sockets.Listen("tcp", remote.DevAddress(f.port))
	}
	if err != nil {
		logger.Warn("running without a "+f.noun, "err", fmt.Errorf("%w; choose another port with --%s-port", err, f.name))
	}
	return l
}

// reservedPorts returns the ports that flags and overrides name, and that are opened later.
func (f *devFlags) reservedPorts() []int {
	ports := []int{f.connect.port, f.registry.port}
	for i := range f.nodes {
		if ports = append(ports, f.port+i); f.httpPort > 0 {
			ports = append(ports, f.httpPort+i)
		}
	}
	for _, match := range regexp.MustCompile(`:(\d+)`).FindAllStringSubmatch(strings.Join(f.overrides, " "), -1) {
		port, _ := strconv.Atoi(match[1])
		ports = append(ports, port)
	}
	return ports
}

// devServices are the clients of the brokers that dev runs itself: the schema registry, the Connect
// worker and the demo. Their ports are opened before the brokers start, whose settings name them.
// Their failures are logged, and never stop the brokers.
type devServices struct {
	env    *command.Env
	flags  *devFlags
	logger *slog.Logger

	// Each is nil if its service is off.
	registryListener, connectListener net.Listener

	running context.Context // ends when the services are told to stop
	cancel  context.CancelFunc

	mu    sync.Mutex // held while the services start or stop
	stops []func()   // in the order of starting
}

// newDevServices also returns the context for the brokers. It ends after ctx, once the services have
// stopped, so that they can commit.
func newDevServices(ctx context.Context, env *command.Env, flags *devFlags, logger *slog.Logger) (*devServices, context.Context) {
	s := &devServices{env: env, flags: flags, logger: logger}
	s.registryListener = flags.registry.listen(append(flags.reservedPorts(), remote.DevConnectPort), logger)
	s.connectListener = flags.connect.listen(flags.reservedPorts(), logger)
	s.running, s.cancel = context.WithCancel(ctx)
	brokers, stopBrokers := context.WithCancelCause(context.WithoutCancel(ctx))
	context.AfterFunc(s.running, func() {
		s.stop()
		stopBrokers(context.Cause(s.running))
	})
	return s, brokers
}

// url returns the URL of a service's listener, or "" for nil.
func (s *devServices) url(l net.Listener) string {
	switch {
	case l == nil:
		return ""
	case s.flags.secure:
		return "https://" + l.Addr().String()
	}
	return "http://" + l.Addr().String()
}

// nodeSettings returns the settings that point a node to the services and turn its console on.
// Overrides can require security that the console would bypass, which must not keep the node from
// starting. Exposing the metrics to other machines does not expose the records and Connect's files
// to them.
func (s *devServices) nodeSettings(env *command.Env, node []settings.Entry) []settings.Entry {
	places, enable := s.places(), devSetting("console.enable", "true")
	without := slices.Concat(node, places, []settings.Entry{devSetting(httpListener, remote.DevAddress(0))})
	if cfg, err := s.flags.load(env, without); err != nil || cfg.HTTP.Address == "" {
		return places // the caller reports err
	}
	cfg, err := s.flags.load(env, append(without, enable))
	if err != nil {
		s.logger.Warn("running without the console", "err", err)
		return places
	}
	if cfg.ConsoleIsOpen() {
		if !s.flags.overridden(enable.Name) {
			s.logger.Warn("running without the console, because other machines could use it without a login; add --secure, or --override console.enable=true",
				httpListener, cfg.HTTP.Address)
		}
		return places
	}
	return append(places, enable)
}

func (s *devServices) places() (entries []settings.Entry) {
	if url := s.url(s.connectListener); url != "" {
		entries = append(entries, devSetting("console.connect.url", url))
	}
	if url := s.url(s.registryListener); url != "" {
		entries = append(entries, devSetting("schema.registry.url", url))
		if security := s.flags.security; security != nil {
			entries = append(entries, devSetting("schema.registry.ssl.ca.location", security.path(devCAFile)))
		}
	}
	return entries
}

// devURLs are those of the services that have started.
type devURLs struct{ registry, connect string }

// start starts the services on brokers that are ready. used says that those have data of an earlier run.
func (s *devServices) start(brokers []string, used bool) (urls devURLs) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running.Err() == nil {
		urls.registry = s.serve(s.registryListener, s.flags.registry.noun, func() (func(), error) { return s.startRegistry(brokers) })
		urls.connect = s.serve(s.connectListener, s.flags.connect.noun, func() (func(), error) { return s.startConnect(brokers, used) })
		if s.flags.demo {
			s.stops = append(s.stops, s.startDemo(brokers, urls))
		}
	}
	return urls
}

func (s *devServices) serve(l net.Listener, noun string, start func() (stop func(), err error)) (url string) {
	if l == nil {
		return ""
	}
	stop, err := start()
	if err != nil {
		s.logger.Warn("running without a "+noun, "err", err)
		l.Close()
		return ""
	}
	s.stops = append(s.stops, stop)
	return s.url(l)
}

// stop returns when the services have stopped. It can be called more than once.
func (s *devServices) stop() {
	s.cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, stop := range slices.Backward(s.stops) {
		stop()
	}
	s.stops = nil
	for _, l := range []net.Listener{s.registryListener, s.connectListener} {
		if l != nil {
			l.Close() // in case its service has never started
		}
	}
}
