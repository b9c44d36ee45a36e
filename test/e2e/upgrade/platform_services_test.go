//go:build upgrade && linux

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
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
	config map[string]string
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

// newConnect appends a line to a file, which a source copies to a topic and sinks copy on.
func newConnect(t *testing.T) part {
	sinks := outsideSinks(t)
	return func(r *round) {
		url := "http://" + r.extraAddress(connectPort)
		if r.number == 0 {
			r.createTopic("lines", 1)
			sinks["file"] = fileSink(r.path("out.txt"))
		} else {
			r.rewindGroups(sinks)
		}
		appendLine(r.t, r.path("in.txt"), named("line", r.number))
		settings := workerSettings + "bootstrap.servers=" + r.Addresses() + "\nlisteners=" + url
		must(r.t, os.WriteFile(r.path("worker.properties"), []byte(settings), 0o644))
		r.startProcess("worker", r.version.moldau, "connect", "worker", "-c", r.path("worker.properties"))
		if r.number == 0 {
			r.createConnectors(url, sinks)
		}
		records := r.awaitValues("lines", upTo(r.number, "line"))
		for name, s := range sinks {
			r.awaitCommit("connect-"+name, "lines", records[r.number].Offset+1)
			r.await("the sink "+name+" has delivered each line once", func(ctx context.Context) error { return s.check(ctx, r) })
		}
		r.await("the paused connector is paused", func(ctx context.Context) error {
			var status struct{ Connector struct{ State string } }
			r.call("GET", url+"/connectors/paused/status", nil, &status)
			return same("state", []string{status.Connector.State}, []string{"PAUSED"})
		})
	}
}

func (r *round) createConnectors(url string, sinks map[string]sink) {
	put := func(name string, config map[string]string) {
		r.call("PUT", url+"/connectors/"+name+"/config", config, nil)
	}
	put("source", map[string]string{"connector.class": "FileStreamSource", "file": r.path("in.txt"), "topic": "lines"})
	put("paused", map[string]string{"connector.class": "FileStreamSource", "file": r.path("never.txt"), "topic": "lines"})
	r.call("PUT", url+"/connectors/paused/pause", nil, nil)
	for name, s := range sinks {
		config := maps.Clone(s.config)
		config["topics"] = "lines"
		put(name, config)
	}
}

func fileSink(path string) sink {
	return sink{
		config: map[string]string{"connector.class": "FileStreamSink", "file": path},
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

func (c *cluster) awaitCommit(group, topic string, least int64) {
	c.t.Helper()
	c.awaitAdmin(group+" has committed", func(ctx context.Context, admin *kadm.Client) error {
		offsets, err := admin.FetchOffsets(ctx, group)
		if o, _ := offsets.Lookup(topic, 0); err == nil && o.At < least {
			err = fmt.Errorf("its offset is %d, want %d", o.At, least)
		}
		return err
	})
}

func (c *cluster) rewindGroups(sinks map[string]sink) {
	for name, s := range sinks {
		if s.ownOffsets {
			c.awaitAdmin("the group of "+name+" is rewound", func(ctx context.Context, admin *kadm.Client) error {
				return admin.CommitAllOffsets(ctx, "connect-"+name, kadm.OffsetsList{{Topic: "lines", LeaderEpoch: -1}}.Offsets())
			})
		}
	}
}
