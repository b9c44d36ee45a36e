package cli

import "github.com/spf13/cobra"

func (p *Program) connect() *cobra.Command {
	cmd := group("connect", "Run a Connect worker, and manage the connectors that move data in and out of topics",
		p.connectWorker(), p.connectList(), p.connectStatus(), p.connectConfig(), p.connectCreate(), p.connectPreview(), p.connectOffsets(), p.connectSnapshot(), p.connectPlugins(),
		p.connectPause(), p.connectResume(), p.connectStop(), p.connectRestart(), p.connectRemove(), p.connectVerify())
	cmd.Long = `Run a Connect worker, and manage the connectors that move data in and out of topics.
Except for worker and test, these commands are clients of Kafka Connect's REST API, and work with a
worker of Moldau or of Apache Kafka. moldau dev includes a worker.`
	return cmd
}
