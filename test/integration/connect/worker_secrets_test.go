package connect_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestNamesFromProvidersAreMasked(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c, dir := newBench(t, embedded.Topic("in-s3cret", 1)), t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "secrets"), []byte("one=s3cret\nlist=s3cret-a,s3cret-b\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		variable := func(key string) string { return "${file:" + filepath.Join(dir, "secrets") + ":" + key + "}" }
		n := c.start("config.providers", "file")
		var seen string
		for _, setting := range []string{"transforms", "predicates", "topics"} {
			config := sink("name", "bad", "tasks.max", "0", setting, variable("list"))
			seen += n.do(400, "PUT", "/connectors/bad/config", config)
			seen += n.do(200, "PUT", "/connector-plugins/MemorySink/config/validate", config)
		}

		c.produce("in-s3cret", "a", "b")
		n.do(201, "PUT", "/connectors/s/config", sink("topics", "in-"+variable("one")))
		n.awaitBody("/connectors/s/topics", `["in-********"]`)
		n.awaitBody("/connectors/s/offsets", `"kafka_offset":2`)
		n.do(204, "PUT", "/connectors/s/stop", nil)
		offsets := n.do(200, "GET", "/connectors/s/offsets", nil)
		n.do(200, "PATCH", "/connectors/s/offsets", strings.Replace(offsets, `"kafka_offset":2`, `"kafka_offset":1`, 1))
		n.awaitBody("/connectors/s/offsets", `"kafka_offset":1`)
		n.do(400, "PATCH", "/connectors/s/offsets", strings.Replace(offsets, "in-", "other-", 1))
		n.do(202, "PUT", "/connectors/s/topics/reset", nil)
		n.awaitBody("/connectors/s/topics", `[]`)

		if seen += offsets + c.log.String(); strings.Contains(seen, "s3cret") {
			t.Errorf("got %s", seen)
		}
	})
}
