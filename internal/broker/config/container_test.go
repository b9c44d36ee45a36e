package config

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func nothingMounted(string) bool { return false }

func inContainer(t *testing.T, environ ...string) *Broker {
	t.Helper()
	b, err := newInContainer(environ, nothingMounted, nil)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// combinedNode returns the variables of node 1 of a cluster with the given voters.
func combinedNode(voters string) []string {
	return []string{
		"KAFKA_NODE_ID=1", "KAFKA_PROCESS_ROLES=broker,controller", "KAFKA_CONTROLLER_QUORUM_VOTERS=" + voters,
		"KAFKA_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093", "KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER",
	}
}

func TestContainerDefaults(t *testing.T) {
	for _, c := range []struct{ variable, listeners, advertised string }{
		{"PATH=/bin", "[PLAINTEXT://:9092]", "[PLAINTEXT://localhost:9092]"},
		{"KAFKA_NUM_PARTITIONS=3", "[PLAINTEXT://:9092]", "[PLAINTEXT://localhost:9092]"},
		{"KAFKA_ADVERTISED_LISTENERS=", "[PLAINTEXT://:9092]", "[PLAINTEXT://localhost:9092]"},
		{"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://queue:7000", "[PLAINTEXT://:7000]", "[PLAINTEXT://queue:7000]"},
		{"KAFKA_LISTENERS=PLAINTEXT://queue:7000\n", "[PLAINTEXT://queue:7000]", "[PLAINTEXT://queue:7000]"},
	} {
		b := inContainer(t, c.variable)
		if b.NodeID != 1 || !b.Lone() || len(b.Warnings) > 0 || fmt.Sprint(b.Listeners) != c.listeners || fmt.Sprint(b.Advertised) != c.advertised {
			t.Errorf("%q: node %d, single %t, listeners %v, advertised %v, warnings %q", c.variable, b.NodeID, b.Lone(), b.Listeners, b.Advertised, b.Warnings)
		}
	}
}

func TestContainerDataDirectory(t *testing.T) {
	for _, c := range []struct{ variable, mounted, want string }{
		{"", "", "/var/lib/kafka/data"},
		{"", "/tmp/kafka-logs", "/tmp/kafka-logs"},
		{"", "/tmp/kraft-combined-logs", "/tmp/kraft-combined-logs"},
		{"KAFKA_LOG_DIRS=/disk", "/tmp/kafka-logs", "/disk"},
		{"KAFKA_LOG_DIR=/disk", "", "/disk"},
	} {
		b, err := newInContainer([]string{c.variable}, func(dir string) bool { return dir == c.mounted }, nil)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(b.LogDirs, []string{filepath.Clean(c.want)}) {
			t.Errorf("%q with %q mounted: log.dirs %q, want %s", c.variable, c.mounted, b.LogDirs, c.want)
		}
	}
}

func TestContainerVariableNames(t *testing.T) {
	b := inContainer(t,
		"KAFKA_BROKER_ID=7",
		"KAFKA_LISTENER_NAME_FROM__HOST_SSL_PROTOCOL=TLSv1.3", "KAFKA_LISTENER_NAME_IN___NET_SSL_PROTOCOL=TLSv1.3",
		"KAFKA_HEAP_OPTS=-Xmx1G", "KAFKA_OPTS=", "KAFKA_JMX_PORT=9101", "KAFKA_JMX_HOSTNAME=localhost", "KAFKA_VERSION=4",
		"KAFKA_LOG4J_LOGGERS=kafka=WARN", "KAFKA_TOOLS_LOG4J_LOGLEVEL=ERROR",
		"KAFKA_PORT=tcp://queue:9092", "KAFKA_SERVICE_HOST=queue", "KAFKA_PORT_9092_TCP_PROTO=tcp",
		"KAFKA_NUM_PARTITONS=hunter2")
	if want := []string{"listener.name.from_host.ssl.protocol", "listener.name.in-net.ssl.protocol"}; b.NodeID != 7 || !slices.Equal(b.WithoutEffect, want) {
		t.Errorf("node %d and settings without effect %q, want 7 and %q", b.NodeID, b.WithoutEffect, want)
	}
	want := "ignoring environment variable KAFKA_NUM_PARTITONS: unknown broker config name num.partitons; did you mean num.partitions?"
	if !slices.Equal(b.Warnings, []string{want}) {
		t.Errorf("warnings %q, want only %q", b.Warnings, want)
	}
}

func TestContainerPrecedence(t *testing.T) {
	file := properties(t, "node.id=2\nnum.partitions=2\nbroker.rack=file\n")
	environ := []string{"KAFKA_NUM_PARTITIONS=3", "KAFKA_BROKER_RACK=kafka", "MOLDAU_BROKER_RACK=moldau"}
	b, err := newInContainer(environ, nothingMounted, file, ReadEnviron(environ))
	if err != nil {
		t.Fatal(err)
	}
	if b.NodeID != 2 || b.NumPartitions != 3 || b.Rack != "moldau" {
		t.Errorf("node %d, num.partitions %d, rack %s; want 2, 3 and moldau", b.NodeID, b.NumPartitions, b.Rack)
	}
}

func TestContainerClusterWithoutSecret(t *testing.T) {
	environ := combinedNode("1@a:9093,2@b:9093,3@c:9093")
	b := inContainer(t, environ...)
	if len(b.Warnings) != 1 || !strings.Contains(b.Warnings[0], "can act as a node") {
		t.Errorf("warnings %q, want one about the missing secret", b.Warnings)
	}
	_, err := New(new(loader).readKafkaEnviron(environ))
	wantError(t, err, "cluster.secret.file: it must be set")
	_, err = newInContainer(append(environ, "KAFKA_CLUSTER_SECRET_FILE="+filepath.Join(t.TempDir(), "missing")), nothingMounted, nil)
	wantError(t, err, "KAFKA_CLUSTER_SECRET_FILE", "does not exist")
}

func TestContainerSoleVoter(t *testing.T) {
	for _, c := range []struct {
		voters, variable string
		open             bool
	}{
		{"1@queue:9093", "", true},
		{"1@queue:9093", "KAFKA_CONTROLLER_LISTENER_ENABLE=false", false},
		{"1@localhost:9093", "", false},
		{"1@0.0.0.0:9093", "", false},
	} {
		if b := inContainer(t, append(combinedNode(c.voters), c.variable)...); b.Lone() == c.open {
			t.Errorf("voters %s %s: open to other nodes is %t, want %t", c.voters, c.variable, !b.Lone(), c.open)
		}
	}
}

func TestContainerRejects(t *testing.T) {
	for variable, want := range map[string]string{
		"CLUSTER_ID=two words":                      "is not a cluster id",
		"KAFKA_NUM_PARTITIONS=many":                 "environment variable KAFKA_NUM_PARTITIONS",
		"KAFKA_ZOOKEEPER_CONNECT=zk:2181":           "ZooKeeper is no longer used",
		"KAFKA_AUTHORIZER_CLASS_NAME=a.B":           "its rules would not be enforced",
		"KAFKA_ADVERTISED_LISTENERS=SSL://a:9093":   "has no certificate",
		"KAFKA_CONTROLLER_QUORUM_VOTERS=1@one:9093": "node.id: it must be set",
	} {
		t.Run(variable, func(t *testing.T) {
			_, err := newInContainer([]string{variable}, nothingMounted, nil)
			wantError(t, err, want)
		})
	}
}
