package slips

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/storage/vfs"
)

// Nodes is how many machines a schedule may use. Their ids start at 1.
const Nodes = 6

// Machines runs the nodes. Settings are lines of a properties file.
type Machines interface {
	// Start starts a node unless it runs, and does not wait for it. Nothing else restarts a node.
	Start(node int32, settings []string) error
	// Runs reports whether a node was started and has not exited.
	Runs(node int32) bool
	// Stop shuts a node down cleanly if it runs, and returns once it has exited.
	Stop(node int32) error
	// Crash ends a node without warning, and returns once it has exited. Acknowledged records survive.
	Crash(node int32)
	// Isolate keeps a node from responding until reconnect is called.
	Isolate(node int32) (reconnect func() error, err error)
	// RecoverQuorum does what moldau quorum recover --yes does.
	RecoverQuorum(node int32, settings []string) error
}

// Config is where a schedule runs.
type Config struct {
	Machines Machines
	// Addresses returns where a node listens for clients and, if it is a controller, for nodes.
	Addresses func(node int32) (client, controller string)
	// Disk returns a node's file system and an initially empty directory on it. It is valid until the
	// next Crash.
	Disk    func(node int32) (fs vfs.FS, root string)
	Options []kgo.Opt // of every client
	Only    []string  // the slips to choose from; empty for all
	Logf    func(format string, args ...any)
}
