package oracle

import (
	"fmt"
	"log/slog"
	"testing"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/broker"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/testnodes"
)

// properties are those that test/harness/kafka/kafka.sh gives the Apache Kafka whose answers are recorded.
const properties = `process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:19993
listeners=PLAINTEXT://%s,CONTROLLER://127.0.0.1:19993
advertised.listeners=PLAINTEXT://127.0.0.1:19992
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
# The records have fixed, old timestamps, so retention must not begin during a slow run.
log.initial.task.delay.ms=3600000
`

// startBroker starts the broker of this tree in this process, on an empty directory, and returns its address; it ends
// with the test. Package embedded would not do: the recorded responses show Kafka's defaults and no offsets topic.
func startBroker(t *testing.T) string { return startBrokerWith(t, "") }

// startBrokerWith is startBroker with further properties, which take precedence.
func startBrokerWith(t *testing.T, more string) string {
	t.Helper()
	dir := t.TempDir() // removed after the broker has stopped
	c := testnodes.New(t, broker.NewInProcess)
	c.Logger, c.NoReserve = slog.New(slog.DiscardHandler), false
	n := c.AddNode(1, inproc.Combined)
	n.FS, n.Dir = vfs.OS, dir
	var err error
	if n.Settings, err = settings.ReadProperties("server.properties", append(fmt.Appendf(nil, properties, n.Addr), more...)); err != nil {
		t.Fatal(err)
	}
	c.StartNodes(n)
	return n.Addr
}
