//go:build manual && linux

package objects

import (
	"errors"
	"io/fs"
	"os/user"
	"testing"

	native "github.com/colinmarc/hdfs/v2"

	"github.com/moldau/moldau/connect/hdfs"
)

func hdfsTarget(t *testing.T) target {
	if *namenode == "" {
		t.Skip("run with make connectors-hdfs")
	}
	client := must(native.NewClient(native.ClientOptions{Addresses: []string{*namenode}, User: must(user.Current()).Username}))
	t.Cleanup(func() { _ = client.Close() })
	var walk func(dir string) []string
	walk = func(dir string) (names []string) {
		entries, err := client.ReadDir("/" + dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Error(err)
		}
		for _, e := range entries {
			if name := dir + "/" + e.Name(); e.IsDir() {
				names = append(names, walk(name)...)
			} else {
				names = append(names, name)
			}
		}
		return names
	}
	return target{
		plugin: hdfs.Sink, reader: "spark", prefix: "hdfs://" + *namenode, walk: walk,
		read: func(name string) ([]byte, error) { return client.ReadFile("/" + name) },
		config: func(entries ...string) map[string]string {
			return configOf("hdfs.md", 0, append([]string{"store.url=hdfs://" + *namenode}, entries...)...)
		},
	}
}

func TestHDFSKit(t *testing.T) { testKit(t, hdfsTarget(t)) }

func TestHDFSValidation(t *testing.T) {
	testValidation(t, hdfsTarget(t).config, map[string]string{
		"hdfs.user=nobody topics.dir=closed":      "hdfs dfs -chown -R nobody /closed",
		"store.url=hdfs://" + freeAddress():       "check that the NameNode",
		"format.class=io.confluent.orc.OrcFormat": "is not supported",
	})
}

func TestHDFSKilledWorkers(t *testing.T) {
	testKilledWorkers(t, hdfsTarget(t), map[string][]string{
		"parquet-page":  nil,
		"parquet-typed": append(typed, "partitioner.class=FieldPartitioner", "partition.field.name=country", "connector.class=io.confluent.connect.hdfs3.Hdfs3SinkConnector"),
		"json-clock":    {"format.class=JsonFormat", "timestamp.extractor=Wallclock", "path.format='at_second'=HHmmss", "partition.duration.ms=5000"},
	})
}
