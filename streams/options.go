package streams

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/streams/internal/cluster"
	"github.com/moldau/moldau/streams/internal/runtime"
)

// Option configures an [App]. If options set the same thing, the last one takes precedence.
type Option func(*config)

type config struct {
	runtime.Config
	brokers []string
	errs    []error
}

func (c *config) require(ok bool, format string, args ...any) {
	if !ok {
		c.errs = append(c.errs, fmt.Errorf(format, args...))
	}
}

// Brokers sets the addresses, as host:port, at which the instance first looks for the cluster. The
// default is localhost:9092.
func Brokers(addrs ...string) Option {
	return func(c *config) {
		c.require(len(addrs) > 0 && !slices.Contains(addrs, ""), "Brokers has no address, or an empty one; give at least one host:port")
		c.brokers = addrs
	}
}

// StateDir sets the directory for the stores and the instance's identity. Each instance needs its
// own, and should find it again after a restart: then it reads only the tail of its changelogs.
// The default is moldau-streams/APP in the directory of [os.UserCacheDir].
func StateDir(dir string) Option {
	return func(c *config) {
		c.require(dir != "", "StateDir is empty; name a directory, or leave the option out")
		c.StateDir = dir
	}
}

// ExactlyOnce commits output, state and input offsets in one transaction, so that each input record
// takes effect once, whatever fails. Consumers of the output must read committed records only.
//
// By default an application is at-least-once: after a failure, the records since the last commit
// may be counted and written twice.
func ExactlyOnce() Option { return func(c *config) { c.ExactlyOnce = true } }

// CommitInterval sets how long the instance processes between two commits. That is about how long
// a table's updates, what queries see, and all output under [ExactlyOnce] are delayed. The default
// is 1 second, or 100 milliseconds under ExactlyOnce.
func CommitInterval(d time.Duration) Option {
	return func(c *config) {
		c.require(d >= time.Millisecond && d <= time.Hour, "CommitInterval is %v; use 1ms to 1h", d)
		c.CommitInterval = d
	}
}

// MemoryBudget sets the memory of the process, however large the state is: caches, buffers, and the
// room that the garbage collector needs with Go's default GOGC. [InMemory] stores and the program's
// own data come on top. The default is 256 MiB. The minimum is 16 MiB, but below 128 MiB the fixed
// costs of a process do not fit in.
func MemoryBudget(bytes int64) Option {
	return func(c *config) {
		c.require(bytes >= 16<<20, "MemoryBudget is %d bytes; use at least 16 MiB (16 << 20)", bytes)
		c.MemoryBytes = bytes
	}
}

// Standbys has n other instances keep a copy of each task's state, so that one of them can take
// over without reading the whole changelog. The default is 0. If instances differ, the setting of
// the one that started last counts.
func Standbys(n int) Option {
	return func(c *config) {
		c.require(n >= 0, "Standbys is %d; use 0 or more", n)
		c.Standbys = n
	}
}

// Rack sets where the instance runs, such as its availability zone, by the name that the brokers there
// have as broker.rack. The instance then reads from replicas in its rack, if the brokers have
// replica.selector.class set. Standbys are placed in other racks than their active task, and active
// tasks near their input as far as balance and state allow.
func Rack(rack string) Option { return func(c *config) { c.Rack = rack } }

// Advertise sets the address that a query's Owner method returns, in every instance, for the keys
// of this one. The library does not listen on it or interpret it.
func Advertise(addr string) Option { return func(c *config) { c.Advertise = addr } }

// Replicas sets the replication factor of the internal topics that the application creates. The
// default is the highest of the topics that it reads and writes, or the brokers' default if that is 1.
func Replicas(n int) Option {
	return func(c *config) {
		c.require(n >= 1 && n <= math.MaxInt16, "Replicas is %d; use 1 up to the number of brokers", n)
		c.Replicas = int16(n)
	}
}

// SessionTimeout sets how long an instance may be silent before its tasks move to the others. Slow
// processing does not count as silence. The default is 6 seconds, which is the least that brokers
// accept by default.
func SessionTimeout(d time.Duration) Option {
	return func(c *config) {
		c.require(d >= 100*time.Millisecond && d <= 24*time.Hour, "SessionTimeout is %v; use 100ms to 24h, within what the brokers accept", d)
		c.SessionTimeout = d
	}
}

// Logger sets where the instance logs. The default is [slog.Default].
func Logger(logger *slog.Logger) Option {
	return func(c *config) {
		c.require(logger != nil, "Logger is nil; to log nothing, pass slog.New(slog.DiscardHandler)")
		c.Logger = logger
	}
}

// ClientOptions adds options to all franz-go clients of the instance, for TLS, SASL, compression
// (the default is none) or the transaction timeout (10 seconds, or three commit intervals if that
// is more). The library itself decides on groups, fetching, partitioning, acknowledgements,
// idempotence, and the sizes of batches and buffers.
func ClientOptions(opts ...kgo.Opt) Option {
	return func(c *config) { c.Client = append(c.Client, opts...) }
}

func newConfig(app string, opts []Option) (runtime.Config, error) {
	c := config{brokers: []string{"localhost:9092"}}
	c.App, c.MemoryBytes, c.SessionTimeout, c.Logger = app, 256<<20, 6*time.Second, slog.Default()
	c.IdleTimeout = defaultIdleTimeout
	c.StuckAfter = 10 * time.Second
	for _, opt := range opts {
		opt(&c)
	}
	if c.ExactlyOnce {
		c.CommitInterval = cmp.Or(c.CommitInterval, 100*time.Millisecond)
	}
	c.CommitInterval = cmp.Or(c.CommitInterval, time.Second)
	if c.StateDir == "" {
		cache, err := os.UserCacheDir()
		c.require(err == nil, "there is no default state directory (%v); set one with StateDir", err)
		c.StateDir = filepath.Join(cache, "moldau-streams", app)
	}
	defaults := []kgo.Opt{kgo.SeedBrokers(c.brokers...), kgo.TransactionTimeout(max(10*time.Second, 3*c.CommitInterval))}
	c.Client = cluster.Options(app, append(defaults, c.Client...))
	if len(c.errs) > 0 {
		return c.Config, errors.Join(c.errs...)
	}
	var err error
	c.TransactionTimeout, err = cluster.CheckOptions(c.Client)
	return c.Config, err
}
