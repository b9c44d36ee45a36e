//go:build upgrade && linux

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"
)

// registered is what the registry says of a version of a subject.
type registered struct {
	ID                       int
	GUID, SchemaType, Schema string
}

// newRegistry registers a version in each format, and soft-deletes a subject.
func newRegistry() part {
	schemas := map[string]string{ // %d is the round
		"AVRO":     `{"type":"record","name":"R","fields":[{"name":"f%d","type":"int"}]}`,
		"JSON":     `{"type":"object","properties":{"f%d":{"type":"integer"}}}`,
		"PROTOBUF": `syntax = "proto3"; message M { map<string, int32> f%d = 1; message N { int32 n = 1; } }`,
	}
	versions, highestID := map[string]registered{}, 0
	return func(r *round) {
		url := "http://" + r.extraAddress(registryPort)
		r.startProcess("registry", r.version.moldau, "registry", "serve", "--listen", r.extraAddress(registryPort), "-b", r.Addresses())
		if r.number == 0 { // no two versions are compatible, so later rounds need this to be kept
			r.call("PUT", url+"/config", map[string]string{"compatibility": "NONE"}, nil)
		}
		for path, want := range versions {
			var got registered
			if r.call("GET", url+path, nil, &got); got != want {
				r.t.Errorf("%s is %+v, want %+v", path, got, want)
			}
		}
		register := func(subject, format, schema string, version int) {
			var got registered
			r.call("POST", url+"/subjects/"+subject+"/versions", map[string]string{"schemaType": format, "schema": fmt.Sprintf(schema, r.number)}, nil)
			path := fmt.Sprintf("/subjects/%s/versions/%d?deleted=true", subject, version)
			if r.call("GET", url+path, nil, &got); got.ID <= highestID {
				r.t.Errorf("%s got the id %d after %d", path, got.ID, highestID)
			}
			versions[path], highestID = got, got.ID
		}
		for format, schema := range schemas {
			register(format, format, schema, r.number+1)
		}
		register(named("deleted", r.number), "AVRO", `{"type":"fixed","name":"F%d","size":1}`, 1)
		r.call("DELETE", url+"/subjects/"+named("deleted", r.number), nil, nil)
		var subjects []string
		r.call("GET", url+"/subjects", nil, &subjects)
		must(r.t, same("subjects", subjects, []string{"AVRO", "JSON", "PROTOBUF"}))
	}
}

// A sink is a connector that must have delivered each line once.
type sink struct {
	create func(r *round, name string)
	// ownOffsets says that it stores its position with its output. Its group is then rewound before
	// each round, so that only that position prevents duplicates.
	ownOffsets bool
	// check returns an error unless the lines of all rounds up to r have been delivered once.
	check func(ctx context.Context, r *round) error
}

// workerSettings have short sessions, which the members of a killed worker must outlast.
const workerSettings = `group.id=connect
config.storage.topic=connect-configs
offset.storage.topic=connect-offsets
status.storage.topic=connect-status
offset.storage.partitions=2
status.storage.partitions=2
exactly.once.source.support=enabled
offset.flush.interval.ms=100
session.timeout.ms=6000
heartbeat.interval.ms=500
consumer.session.timeout.ms=6000
consumer.heartbeat.interval.ms=500
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
`

// newConnect appends a line to a file, which a source copies to a topic and sinks copy on. Further
// sources read the line from databases.
func newConnect(t *testing.T, from release) part {
	sinks := outsideSinks(t)
	var sources map[string]source
	if from.atLeast("0.3.0") {
		sinks[tableConnector] = tableSink()
		sources = databaseSources(t)
	}
	return func(r *round) {
		if r.number == 0 {
			r.createTopic("lines", 1)
			sinks["file"] = fileSink(r.path("out.txt"))
		} else {
			r.rewindGroups(sinks)
		}
		appendLine(r.t, r.path("in.txt"), named("line", r.number))
		for _, s := range sources {
			s.insert(r)
		}
		r.startWorker()
		if r.number == 0 {
			r.createConnectors(sinks, sources)
		}
		records := r.awaitValues("lines", upTo(r.number, "line"))
		for name, s := range sinks {
			r.awaitCommit("connect-"+name, "lines", records[r.number].Offset+1)
			r.await("the sink "+name+" has delivered each line once", func(ctx context.Context) error { return s.check(ctx, r) })
		}
		for name, s := range sources {
			r.await("the source "+name+" has read each row once", func(ctx context.Context) error { return s.check(ctx, r) })
		}
		r.await("the paused connector is paused", func(ctx context.Context) error {
			var status struct{ Connector struct{ State string } }
			r.call("GET", r.connectURL()+"/connectors/paused/status", nil, &status)
			return same("state", []string{status.Connector.State}, []string{"PAUSED"})
		})
	}
}

func (c *cluster) connectURL() string { return "http://" + c.extraAddress(connectPort) }

func (r *round) startWorker() {
	settings := workerSettings + "bootstrap.servers=" + r.Addresses() + "\nlisteners=" + r.connectURL()
	if r.release.atLeast("0.3.0") {
		settings += "\ntable.anonymous.enable=true\ntable.warehouse=" + r.path("warehouse")
	}
	must(r.t, os.WriteFile(r.path("worker.properties"), []byte(settings), 0o644))
	r.startProcess("worker", r.version.moldau, "connect", "worker", "-c", r.path("worker.properties"))
}

func (r *round) createConnectors(sinks map[string]sink, sources map[string]source) {
	r.putConnector("source", map[string]string{"connector.class": "FileStreamSource", "file": r.path("in.txt"), "topic": "lines"})
	r.putConnector("paused", map[string]string{"connector.class": "FileStreamSource", "file": r.path("never.txt"), "topic": "lines"})
	r.call("PUT", r.connectURL()+"/connectors/paused/pause", nil, nil)
	for name, s := range sinks {
		s.create(r, name)
	}
	for name, s := range sources {
		r.createTopic(s.topic, 1)
		r.putConnector(name, s.config)
	}
}

func (c *cluster) putConnector(name string, config map[string]string) {
	c.t.Helper()
	c.call("PUT", c.connectURL()+"/connectors/"+name+"/config", config, nil)
}

// withConfig creates a sink of the topic "lines" through the REST API.
func withConfig(config map[string]string) func(*round, string) {
	config["topics"] = "lines"
	return func(r *round, name string) { r.putConnector(name, config) }
}

func fileSink(path string) sink {
	return sink{
		create: withConfig(map[string]string{"connector.class": "FileStreamSink", "file": path}),
		check: func(_ context.Context, r *round) error {
			text, err := os.ReadFile(path)
			return errors.Join(err, same(path, lines(string(text)), upTo(r.number, "line")))
		},
	}
}

func appendLine(t *testing.T, path, line string) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	must(t, err)
	_, err = fmt.Fprintln(f, line)
	must(t, errors.Join(err, f.Close()))
}

func (c *cluster) rewindGroups(sinks map[string]sink) {
	for name, s := range sinks {
		if s.ownOffsets {
			c.commitOffset("connect-"+name, "lines", 0)
		}
	}
}
