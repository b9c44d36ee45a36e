package capture

import (
	"time"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/findings"
	"github.com/moldau/moldau/connect/internal/cdc/secrecy"
	"github.com/moldau/moldau/connect/internal/cdc/signals"
	"github.com/moldau/moldau/connect/internal/jdbc"
	"github.com/moldau/moldau/connect/mysql/internal/types"
)

// EscapingStrategy is the value of topic.naming.strategy that gives each table a topic of its own.
const EscapingStrategy = "io.debezium.schema.DefaultUnicodeTopicNamingStrategy"

// Config is what a task runs with.
type Config struct {
	Address *jdbc.Address
	Flavor  *Flavor
	// Matches reports whether the lists of databases and tables admit a table. See [Config.Includes].
	Matches  func(cdc.Name) bool
	Patterns []findings.Pattern
	Events   cdc.Options
	Types    types.Options
	// IncludeQuery puts the statement that has made a change into its event.
	IncludeQuery bool

	// Initial says that a connector without an offset takes a snapshot. Otherwise it starts at the end of
	// the log, or with FromOldest at its start.
	Initial, FromOldest bool
	// WhenNeeded says that a new snapshot replaces lost changes, and Always that each start takes one.
	WhenNeeded, Always bool
	MayLock            bool
	// Unlogged and Cascading say what happens when rows have changed, and the log does not say how.
	Unlogged, Cascading Handling

	BatchSize int
	// ChunkSize bounds the rows of a chunk of an incremental snapshot.
	ChunkSize int
	// Automatic says that a table is read again when its rows have changed without events.
	Automatic bool
	Heartbeat cdc.Heartbeat
	Signals   signals.Config
	// StatusInterval is how often the offset advances without events, and the lag is measured.
	StatusInterval time.Duration
	// Transactional promises that no record after the stored offset has become visible. Only then can
	// the stream leave out what a resumed snapshot contains.
	Transactional bool
	Secrecy       *secrecy.Rules
}

// A Handling is a setting with its value: fail, snapshot or warn.
type Handling struct{ Setting, Mode string }
