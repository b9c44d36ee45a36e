package config

import (
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/control/quota"
)

var quotaSettings = []Setting{
	{Name: "controller.quota.window.num", Type: Int, Default: "11",
		Doc: "The number of samples of controller_mutation_rate that a client can save up for a burst."},
	{Name: "controller.quota.window.size.seconds", Type: Int, Default: "1",
		Doc: "The length of a sample of controller_mutation_rate."},
	{Name: "quota.window.num", Type: Int, Default: "11",
		Doc: "One more than the number of samples of a quota that a client can save up for a burst."},
	{Name: "quota.window.size.seconds", Type: Int, Default: "1",
		Doc: "The length of a sample of a quota, and the longest delay for request time and for new connections."},
}

// QuotaWindows returns the window of client and connection quotas, and that of controller mutations.
func (b *Broker) QuotaWindows() (clients, controller quota.Window) {
	window := func(prefix string) quota.Window {
		return quota.Window{
			Samples: int(b.values.floored(prefix + "quota.window.num")),
			Size:    time.Duration(b.values.floored(prefix+"quota.window.size.seconds")) * time.Second,
		}
	}
	return window(""), window("controller.")
}

// Unlimited is the value of a connection limit that is not set.
const Unlimited = math.MaxInt32

const (
	maxConnections    = "max.connections"
	maxConnectionRate = "max.connection.creation.rate"
)

// ListenerLimits returns a listener's own max.connections and max.connection.creation.rate. The
// broker's apply in addition.
func (b *Broker) ListenerLimits(listener string) (connections, rate int32) {
	prefix := listenerPrefix + strings.ToLower(listener) + "."
	own := func(name string) int32 {
		if text, ok := b.values.merged[prefix+name]; ok {
			if v, err := brokerByName[name].parse(text); err == nil {
				return int32(v.n)
			}
		}
		return Unlimited
	}
	return own(maxConnections), own(maxConnectionRate)
}

// brokerRow returns the row of a broker setting, or nil. For a listener's own connection limit it
// is a copy of the broker's row, without a default.
func brokerRow(name string) *Setting {
	rest, ok := listenerOverride(name)
	if !ok || rest != maxConnections && rest != maxConnectionRate || name != strings.ToLower(name) {
		return brokerByName[name]
	}
	row := *brokerByName[rest]
	row.Name, row.NoValue = name, true
	return &row
}

// listenerLimitRows returns the rows of the listeners' connection limits that are set.
func (b *Broker) listenerLimitRows() (rows []Setting) {
	for _, name := range slices.Sorted(maps.Keys(b.values.merged)) {
		if row := brokerRow(name); row != nil && brokerByName[name] == nil {
			rows = append(rows, *row)
		}
	}
	return rows
}
