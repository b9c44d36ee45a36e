package connectcmd

import (
	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
)

// NewCommand returns the command moldau connect.
func NewCommand(env *command.Env) *cobra.Command {
	cmd := command.Group("connect", "Run a Connect worker, and manage the connectors that move data in and out of topics",
		connectWorker(env), connectList(env), connectStatus(env), connectConfig(env), connectCreate(env), connectPreview(env), connectOffsets(env), connectSnapshot(env), connectPlugins(env),
		connectPause(env), connectResume(env), connectStop(env), connectRestart(env), connectRemove(env), connectVerify(env))
	cmd.Long = `Run a Connect worker, and manage the connectors that move data in and out of topics.
Except for worker and test, these commands are clients of Kafka Connect's REST API, and work with a
worker of Moldau or of Apache Kafka. moldau dev includes a worker.`
	return cmd
}
