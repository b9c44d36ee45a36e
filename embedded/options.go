package embedded

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/broker/inproc"
)

// An Option configures the cluster that [Start] or [New] starts. If options set the same thing, the
// last one takes precedence.
type Option struct{ apply func(*options) error }

type options struct {
	nodes    int
	dir      string
	logger   *slog.Logger
	settings []settings.Entry
	topics   []topic
	registry bool
	tiered   bool

	tls       bool
	passwords map[string]string // by user
	rules     []kmsg.CreateACLsRequestCreation
}

type topic struct {
	name       string
	partitions int32
	configs    map[string]string
}

// nodesMax is the size of the largest controller quorum that is worth running.
const nodesMax = 5

// Nodes sets the number of nodes, from 1 (the default) to 5. Their node ids start at 1. Every node
// is a broker and a controller, so the cluster works while more than half of them run.
func Nodes(n int) Option {
	return Option{func(o *options) error {
		if n < 1 || n > nodesMax {
			return fmt.Errorf("Nodes(%d): the number of nodes must be between 1 and %d", n, nodesMax)
		}
		o.nodes = n
		return nil
	}}
}

// managedSettings say where a node is and which nodes it forms a cluster with.
var managedSettings = []string{
	"advertised.listeners", "broker.id", "controller.listener.names", "controller.quorum.bootstrap.servers",
	"controller.quorum.voters", "inter.broker.listener.name", "listeners", "log.dir", "log.dirs",
	"metadata.log.dir", "node.id", "process.roles",
}

// Config sets a broker setting on every node, as a line of server.properties would. Node ids,
// roles, listeners and directories cannot be set this way.
func Config(name, value string) Option {
	return Option{func(o *options) error {
		if slices.Contains(managedSettings, name) {
			return fmt.Errorf("Config(%q): the cluster sets this for each node; use Nodes, DataDir and Addrs instead", name)
		}
		o.settings = append(o.settings, settings.Entry{Name: name, Value: value, Where: "Config"})
		return nil
	}}
}

// Topic creates a topic with the default replication factor. Each config has the form "name=value",
// such as "cleanup.policy=compact". A topic that already exists in the [DataDir] is left as it is.
func Topic(name string, partitions int, configs ...string) Option {
	return Option{func(o *options) error {
		if partitions < 1 || partitions > math.MaxInt32 {
			return fmt.Errorf("Topic(%q, %d): the number of partitions must be between 1 and %d", name, partitions, math.MaxInt32)
		}
		t := topic{name: name, partitions: int32(partitions), configs: make(map[string]string)}
		for _, c := range configs {
			key, value, ok := strings.Cut(c, "=")
			if !ok {
				return fmt.Errorf("Topic(%q): write the config %q as name=value", name, c)
			}
			t.configs[key] = value
		}
		o.topics = append(slices.DeleteFunc(o.topics, func(t topic) bool { return t.name == name }), t)
		return nil
	}}
}

// DataDir keeps the data in dir, which is created if needed and is not removed. A later cluster
// with the same directory and number of nodes has the same topics, records and groups.
//
// Without it the data is in a temporary directory, which is never synced to disk and is removed
// when the cluster is closed.
func DataDir(dir string) Option {
	return Option{func(o *options) error {
		if dir == "" {
			return errors.New(`DataDir(""): name a directory, or omit the option for a temporary one`)
		}
		o.dir = dir
		return nil
	}}
}

// Logger sends the logs of the nodes to logger, with the attribute "node". Without it [Start] shows
// them if the test fails, and [New] discards them.
func Logger(logger *slog.Logger) Option {
	return Option{func(o *options) error {
		if logger == nil {
			return errors.New("Logger(nil): pass a logger, or omit the option")
		}
		o.logger = logger
		return nil
	}}
}

func newOptions(opts []Option) (*options, error) {
	o := &options{nodes: 1, passwords: map[string]string{}, logger: slog.New(slog.DiscardHandler)}
	var errs []error
	for _, opt := range opts {
		if opt.apply != nil {
			errs = append(errs, opt.apply(o))
		}
	}
	return o, errors.Join(errs...)
}

// defaults returns the settings that differ from those of a server.
func (o *options) defaults() []settings.Entry {
	replicas := strconv.Itoa(min(o.nodes, 3))
	return inproc.Settings(
		"default.replication.factor", replicas,
		"offsets.topic.replication.factor", replicas,
		"offsets.topic.num.partitions", strconv.Itoa(o.nodes),
		"transaction.state.log.replication.factor", replicas,
		"transaction.state.log.num.partitions", strconv.Itoa(o.nodes),
		"group.initial.rebalance.delay.ms", "0",
		"broker.heartbeat.interval.ms", "100", // a starting node is unfenced by a heartbeat
	)
}
