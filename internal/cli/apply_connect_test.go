package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestConnectorSecrets(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newSite(t, embedded.Topic("t", 1)).startWorker()
		url := receiver(t)
		file := func(token, more string) string {
			return fmt.Sprintf(`
connectors:
  - name: a/hook
    state: stopped
    config:
      connector.class: HttpSink
      topics: [t]
      http.api.url: %s/${topic}?token=%s
      %s`, url, token, more)
		}
		stored := func() output { return output{t: t, all: s.connectRecords()["connector-a/hook"]} }
		s.refuses(file("${apply:env:UNSET}", "")).has("c.yaml:7:", "UNSET")
		s.refuses(file("${apply:vault:x}", "")).has("c.yaml:7:")
		s.refuses(file("x", "batch.max.size: ${apply:env:ONE}")).has("c.yaml:8:", "batch.max.size")
		s.with("diff", differs, file("${apply:env:UNSET}", ""), "--keep-secrets").has("not validated")
		s.with("diff", differs, file(secret, "batch.max.sise: 1")).has("check their spelling")
		s.with("diff", differs, file("x", "headers: X-Key:${file:/a:b}")).has("taken literally")
		s.with("diff", differs, file("x&to=${apply:env:ONE}", "")).has("an export will show")

		s.apply(file("${apply:env:ONE}", "")).lacks("an export will show")
		s.with("diff", differs, file("${apply:env:TWO}", "")).has("http.api.url")
		s.as("reader").with("diff", incomplete, file("${apply:env:TWO}", ""))
		s.as("reader").with("diff", differs, file("${apply:env:UNSET}", "tasks.max: 2"), "--keep-secrets")
		s.apply(file("${apply:env:UNSET}", "tasks.max: 2"), "--keep-secrets")
		stored().has("/${topic}?token=" + secret + "-one")
		s.apply(file("${apply:env:TWO}", ""))
		stored().has(secret + "-two").lacks("tasks.max")
		s.apply(file("${env:ONE}", ""), "--keep-secrets")
		stored().has("token=${env:ONE}")

		// One secret that the worker masks, and one that it does not.
		s.apply(file("x&to=${apply:env:ONE}", ""))
		s.with("diff", 0, file("x&to=${apply:env:UNSET}", ""), "--keep-secrets")
		s.with("diff", differs, file("x&to=${apply:env:TWO}", ""), "-o", "json")
		s.with("diff", 0, "topics: []", "--prune", "--scope", "topics").has(`connector "a/hook" needs it`)
		s.apply(strings.Replace(file("x", ""), "state: stopped", "", 1)).has("running")
	})
}

func TestApplyTables(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newSite(t).startWorker()
		const topic = "topics: [{name: t, partitions: 1}]\n"
		const table = "tables: [{topic: t, value_format: json, mode: append"
		s.refuses(table + "}]").has("does not exist")
		s.refuses(topic + "tables: [{topic: t}]").has("value_format")
		s.refuses(topic + table + ", config: {iceberg.misspelt: 1}}]").has("iceberg.misspelt")
		s.refuses(table + "}, {name: topics.t, topic: u}]").has("already defined")
		s.apply(topic + table + "}]")
		s.with("diff", 0, "tables: [{topic: t}]")
		s.apply(table + ", interval: 5m, tasks: 2, state: stopped}]")
		s.refuses("tables: [{topic: t, mode: upsert}]").has("cannot change")
		s.refuses("tables: [{topic: t, value_format: text}]").has("reads values as json")
		s.with("diff", 0, "topics: []", "--prune", "--scope", "topics").has(`table "t" needs it`)
		s.with("diff", differs, "topics: []\ntables: []", "--prune", "--scope", "topics", "--scope", "tables").has("- topics: t")
		s.apply("connectors: []", "--prune", "--scope", "connectors")
		s.run(0, "connect", "config", "table-t").has("300000")
		s.apply("tables: []", "--prune", "--scope", "tables").has("rows stay")
		s.run(0, "connect", "ls").lacks("table-t")
	})
}
