//go:build upgrade && linux

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const linkLogin = `security.protocol=SASL_PLAINTEXT
sasl.mechanism=SCRAM-SHA-256
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="link" password="of link";
`

// newLink copies a topic and a group's offset from a node that stays on the release, and that the link
// must log in to. A second topic of the link has failed over, and must stay writable.
func newLink(t *testing.T, released string) part {
	source := newCluster(t, 1)
	source.configurePlatform(released)
	source.override("super.users=User:ANONYMOUS;User:link")
	source.start(released)
	return func(r *round) {
		source := source.in(r.t)
		if r.number == 0 {
			r.createLink(source)
		}
		source.produceValues("linked", named("copied", r.number))
		source.commitOffset("linked-readers", "linked", int64(r.number+1))
		for offset, record := range r.awaitValues("linked", upTo(r.number, "copied")) {
			if record.Offset != int64(offset) {
				r.t.Errorf("the copy has the source's offset %d at %d", offset, record.Offset)
			}
		}
		r.awaitCommit("linked-readers", "linked", int64(r.number+1))
		r.await("link verify finds both sides equal", func(ctx context.Context) error {
			var verdict struct{ Equal bool }
			if err := r.ask(ctx, &verdict, "link", "verify", "east", "--topics", "linked"); err != nil || verdict.Equal {
				return err
			}
			return errors.New("they differ")
		})
		r.expectReadOnly("linked")

		source.produceValues("failed-over", named("left", r.number))
		r.produceValues("failed-over", named("local", r.number))
		r.awaitValues("failed-over", append([]string{"before"}, upTo(r.number, "local")...))
	}
}

func (r *round) createLink(source *cluster) {
	source.addUser("link")
	source.createTopic("linked", 1)
	source.createTopic("failed-over", 1)
	source.produceValues("failed-over", "before")
	login := r.path("link.properties")
	must(r.t, os.WriteFile(login, []byte(linkLogin), 0o600))
	r.mustRun(r.version.moldau, "link", "create", "east", "--source", source.extraAddress(1), "--source-config", login,
		"--topics", "linked,failed-over", "--replicas", fmt.Sprint(len(r.Nodes)))
	r.awaitValues("failed-over", []string{"before"})
	r.mustRun(r.version.moldau, "link", "failover", "east", "--topics", "failed-over", "--yes")
}

func (c *cluster) expectReadOnly(topic string) {
	c.t.Helper()
	client, _ := c.client()
	defer client.Close()
	if err := client.ProduceSync(c.ctx, &kgo.Record{Topic: topic}).FirstErr(); !errors.Is(err, kerr.PolicyViolation) {
		c.t.Errorf("writing the linked topic %s: %v, want POLICY_VIOLATION", topic, err)
	}
}
