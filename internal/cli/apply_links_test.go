package cli

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
)

func linkFrom(source *site) string {
	return fmt.Sprintf(`
links:
  - name: east
    source: [%q]
    topics: [a, b]
    acls: []
    security:
      security.protocol: SASL_PLAINTEXT
      sasl.username: admin
      sasl.password: ${env:USER_ADMIN_PASSWORD}
    `, source.Addrs()[0])
}

func TestOldFileDoesNotUndoAFailover(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newSite(t)
		link := linkFrom(newSite(t, embedded.Topic("a", 1), embedded.Topic("b", 1)))
		s.with("diff", differs, link+"\ntopics: [{name: a, partitions: 1}]").has("will NOT copy a")
		s.apply(link + "own_retention: true")
		s.with("diff", differs, strings.Replace(link, "[a, b]", "[a]", 1)).has("goes on copying b")
		s.refuses(link).has("--allow-data-loss")
		s.refuses(link + "prefix: x.").has("prefix of a link cannot change")
		s.refuses("links: []", "--prune", "--scope", "links", "--allow-data-loss").has("still copies 2 topics")

		s.run(0, "link", "failover", "east", "--topics", "a", "--yes")
		s.apply(link+"state: paused", "--allow-data-loss")
		s.apply(link)
		s.run(0, "link", "status", "east").has("failed-over")
		s.run(0, "link", "failover", "east", "--yes")
		s.apply(link + "throttle: 1MB").has("has ended")
		s.run(0, "export").has("has ended", "name: a\n", "name: b\n").lacks("name: east")
		s.apply("links: []", "--prune", "--scope", "links")
		s.refuses(link).has("removed after the promotion or failover")
	})
}

func TestLinkCredentials(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newSite(t)
		source := newSite(t, embedded.User("copier", secret+"-one"))
		link := linkFrom(source)
		wrong := strings.Replace(link, "USER_ADMIN_PASSWORD", "ONE", 1)
		s.refuses(wrong).has("c.yaml:2:")
		s.with("diff", differs, strings.Replace(link, "USER_ADMIN_PASSWORD", "UNSET", 1), "--keep-secrets").has("not validated")
		s.apply(link).has("selects NO topic")
		s.refuses(wrong)
		s.with("diff", 0, wrong, "--keep-secrets")
		s.as("reader").run(incomplete, "export", "--scope", "links").has("patterns are hidden")
		rotated := strings.Replace(wrong, "admin", "copier", 1)
		s.apply(rotated).has("credentials")
		testclient.Must(t, source.Stop())
		s.with("diff", 0, rotated)
	})
}

func TestSubjectsOfALinkAreItsOwn(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newSite(t)
		source := newSite(t, embedded.Topic("a", 1))
		const subject = `schemas: [{subject: a-value, versions: [{schema: '"int"'}]}]`
		source.apply(subject)
		const login = `user: admin, password: "${env:USER_ADMIN_PASSWORD}"`
		s.apply(linkFrom(source) + fmt.Sprintf("source_registry: {url: %q, %s}\n    target_registry: {url: %q, %[2]s}", source.registry, login, s.registry))
		poll(t, "the subject has followed", func() bool {
			status, _ := s.request("GET", s.registry+"/subjects/a-value/versions", "")
			return status == http.StatusOK
		})
		s.run(0, "export").has("${env:LINK_EAST_SOURCE_REGISTRY_PASSWORD}", "schemas: []")
		s.with("diff", 0, "schemas: []", "--prune", "--scope", "schemas")
		s.refuses(subject).has("link east keeps it")
	})
}
