package cli

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestSchemasAreCheckedTogether(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newSite(t)
		s.write("p.avsc", "\ufeff{\r\n \"type\": \"fixed\", \"name\": \"P\", \"size\": 1\r\n}\r\n")
		const file = `
schemas:
  - subject: a
    versions: [{schema: '["null", "P"]', references: [{name: P, subject: p, version: 1}]}]
  - {subject: p, versions: [{file: p.avsc}]}
  - subject: n
    versions:
      - schema: '"int"'
      - schema: '"long"'
`
		s.refuses(file+`      - schema: '"boolean"'`).has("c.yaml:9:", "incompatible")
		s.refuses(file + `      - file: missing.avsc`).has("c.yaml:9:")
		s.refuses(file + `      - {schema: '"Q"', references: [{name: Q, subject: n, version: 3}]}`).has("c.yaml:9:")
		s.refuses(file+`    config: {normalise: true}`).has("c.yaml:9:", "normalise")
		s.apply(file)
		s.apply(file + "      - schema: '\"boolean\"'\n    compatibility: none")
		s.with("apply", incomplete, file)
		s.with("diff", incomplete, file).has("the latest is 3")
		s.apply(file + `      - {schema: '"boolean"', deleted: true}`)
		s.with("diff", 0, file)
		s.refuses(`schemas: [{subject: n, compatibility: none, versions: [{schema: '"float"'}, {schema: '"long"'}]}]`).has("would become the latest")
	})
}

func TestSchemaIDsKeepTheirMeaning(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newSite(t)
		const first = `{version: 1, id: 1, schema: '"int"'}`
		s.apply(`schemas: [{subject: b, versions: [{schema: '"bytes"'}]}, {subject: a, versions: [` + first + `]}]`)
		for subject, why := range map[string]string{
			`c, versions: [{version: 1, id: 1, schema: '"long"'}]`:    "already belongs to another schema",
			`a, versions: [{version: 1, id: 1, schema: '"long"'}]`:    "a version cannot change",
			`a, versions: [{version: 1, id: 9, schema: '"int"'}]`:     "has the id 1",
			`a, versions: [{version: 2, id: 9, schema: '"boolean"'}]`: "incompatible",
			`a, versions: [{version: 5, schema: '"long"'}]`:           "is version 2",
		} {
			s.refuses("schemas: [{subject: " + subject + "}]").has(why)
		}
		const more = `versions: [` + first + `, {version: 2, id: 9, schema: '"long"'}, {schema: '"double"'}]}]`
		s.apply(`schemas: [{subject: a, mode: readonly}]`)
		s.refuses(`schemas: [{subject: a, mode: readonly, ` + more).has("read-only")
		s.apply(`schemas: [{subject: a, ` + more)
		s.call("GET", s.registry+"/schemas/ids/9", "").has("long")
	})
}

func TestPrunedSchemasStillDecode(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newSite(t)
		s.apply(`
topics: [{name: t, partitions: 1, configs: {schema.value.validation: id}}]
schemas:
  - {subject: p, compatibility: full, versions: [{schema: '{"type": "fixed", "name": "P", "size": 1}'}]}
  - {subject: t-value, versions: [{schema: '["P"]', references: [{name: P, subject: p, version: 1}]}]}`)
		s.refuses("schemas: []", "--prune", "--scope", "schemas:p").has("refers to")
		s.refuses("schemas: []", "--prune", "--scope", "schemas").has("topic t checks its records")
		s.apply("schemas: []\ntopics: [{name: t, partitions: 1}]", "--prune", "--scope", "schemas")
		s.call("GET", s.registry+"/subjects", "").has("[]")
		s.call("GET", s.registry+"/schemas/ids/1", "").has("fixed")
	})
}

func TestRegistryThatCannotListSettings(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newSite(t)
		s.registry = proxy(t, s.registry, func(resp *http.Response) error {
			if resp.Request.URL.Path == "/settings" && resp.StatusCode == http.StatusOK {
				resp.StatusCode = http.StatusNotFound
			}
			return nil
		})
		s.apply(`schemas: [{subject: a, config: {normalize: true}, mode: readonly, versions: [{version: 1, id: 5, schema: '"int"'}]}]`, "--prune", "--scope", "schemas")
		s.run(0, "export", "--scope", "schemas").has("id: 5", "readonly", "normalize: true", "cannot list aliases")
	})
}

func TestRegistryThatHangs(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newSite(t)
		s.registry = proxy(t, s.registry, func(*http.Response) error {
			<-t.Context().Done()
			return nil
		})
		rest, err := s.registryClient("--timeout=50ms")
		testclient.Must(t, err)
		if err := rest.CallRegistry(t.Context(), "GET", "/subjects", nil, nil); err == nil || !strings.Contains(err.Error(), s.registry+" did not respond within 50ms") {
			t.Errorf("got %v", err)
		}
	})
}

// registryClient returns the one that apply would use. A whole command would give the brokers the short timeout too.
func (s *site) registryClient(flags ...string) (*remote.REST, error) {
	brokers := remote.Brokers{Env: &command.Env{Environ: s.environ(), Stderr: io.Discard}}
	var services remote.ServiceFlags
	cmd := new(cobra.Command)
	brokers.Add(cmd)
	services.Add(cmd)
	s.Must(cmd.ParseFlags(s.args()))
	s.Must(cmd.ParseFlags(flags))
	return services.Registry(s.t.Context(), &brokers)
}
