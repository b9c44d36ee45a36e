package cluster

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
)

// newSecuredSite returns a site with an authorizer and the users root, who may do everything, link and alice.
func newSecuredSite(t *testing.T, opts ...embedded.Option) *site {
	t.Helper()
	s := newSite(t, slices.Concat([]embedded.Option{
		embedded.User("root", "root-secret"),
		embedded.User("link", "link-secret"),
		embedded.User("alice", "alice-secret"),
		embedded.Config("super.users", "User:root"),
		embedded.Config("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
	}, opts)...)
	s.Client = s.NewClient(s.ClientOptions("root")...)
	s.Admin = kadm.NewClient(s.Client)
	return s
}

// loginAs returns the credentials of a link from the site.
func (s *site) loginAs(user string) *linkapi.Credentials {
	settings := s.ClientProperties(user)
	delete(settings, "bootstrap.servers")
	return &linkapi.Credentials{Source: settings}
}

// fill writes records of 1,000 bytes that do not compress.
func (s *site) fill(topic string, count int) {
	s.t.Helper()
	records := make([]*kgo.Record, count)
	for i := range records {
		records[i] = &kgo.Record{Topic: topic, Key: []byte("k"), Value: make([]byte, 1000)}
		_, _ = rand.Read(records[i].Value)
	}
	testclient.Must(s.t, s.Client.ProduceSync(s.t.Context(), records...).FirstErr())
}

func mustFind(t *testing.T, checked *linkapi.Checked, blocks bool, topic string, words ...string) {
	t.Helper()
	var texts []string
	for _, f := range checked.Findings {
		if f.Blocks == blocks && f.Topic == topic {
			texts = append(texts, f.Text)
		}
	}
	if len(texts) == 0 {
		t.Fatalf("no finding about %q has Blocks=%t: %+v", topic, blocks, checked.Findings)
	}
	mustSay(t, texts, words...)
}

func TestCheckSaysWhatWillNotCarryOver(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source := newSite(t, embedded.Topic("orders", 2, "retention.ms=600000"), embedded.Topic("taken", 1), embedded.Topic("_own", 1),
			embedded.Topic("_schemas", 1), embedded.Topic("connect-offsets", 1), embedded.Topic("strict", 1, "min.insync.replicas=3"))
		target := newSite(t, embedded.Topic("taken", 1))
		source.fill("orders", 1000)
		spec := specFor(source)
		spec.Topics.Include = []string{".*", "payments*"}
		spec.BytesPerSecond = 1000
		spec.Replicas = 2

		checked := target.do(linkapi.Command{Op: linkapi.OpCheck, Spec: spec}).Checked
		mustFind(t, checked, true, "taken", "exists here")
		mustFind(t, checked, true, "", "lower --replicas")
		mustFind(t, checked, false, "", `"payments*" matches no topic`, "_own", "schemas do not follow", "connect-offsets")
		mustFind(t, checked, false, "strict", "min.insync.replicas=3 does not follow")
		mustFind(t, checked, false, "orders", "retention.ms=600000")
		if checked.Topics != 3 || checked.Partitions != 4 || checked.Bytes/100_000 != 10 || checked.BytesPerSecond != 1000 || checked.EstimateMs != checked.Bytes {
			t.Fatalf("the numbers are %+v", checked)
		}
		topics, err := target.Admin.ListTopics(t.Context())
		testclient.Must(t, err)
		if _, err := target.try(linkapi.Command{Op: linkapi.OpCheck}); err == nil || topics.Has("orders") {
			t.Fatalf("the check has created the link (%v) or topics (%v)", err, topics.Names())
		}
	})
}

func TestCheckNamesTheConfigsThatDiffer(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		same := embedded.Config("transaction.max.timeout.ms", "3600000")
		source := newSite(t, same, embedded.Topic("orders", 1), embedded.Config("offsets.retention.minutes", "525600"))
		target := newSite(t, same, embedded.Config("log.retention.ms", "60000"))
		configure := func(s *site, group string) {
			configs := map[string]*string{"consumer.session.timeout.ms": new("50000")}
			s.Must(admin.AlterConfigs(t.Context(), s.Client, admin.Resource{Kind: admin.GroupResource, Name: group}, configs, false))
		}
		var offsets kadm.Offsets
		offsets.AddOffset("orders", 0, 0, -1)
		for _, group := range []string{"monthly", "prepared"} {
			source.Must(source.Admin.CommitAllOffsets(t.Context(), group, offsets))
			configure(source, group)
		}
		configure(target, "prepared")
		time.Sleep(time.Second) // the brokers apply the configs

		checked := target.do(linkapi.Command{Op: linkapi.OpCheck, Spec: specFor(source)}).Checked
		mustFind(t, checked, false, "", "offsets.retention.minutes is 525600 on the source and 10080 here",
			"log.retention.ms is not set on the source and 60000 here", ": monthly (consumer.session.timeout.ms=50000).")
		if all := fmt.Sprint(checked.Findings); strings.Count(all, "the brokers' configs") != 2 {
			t.Errorf("other configs are named too: %s", all)
		}
	})
}

func TestCheckOfALinkCountsWhatRemains(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source := newSite(t, embedded.Topic("orders", 1))
		target := newSite(t)
		source.fill("orders", 300)
		target.link(specFor(source))
		awaitSame(source, target, "orders")
		target.do(linkapi.Command{Op: linkapi.OpPause})
		source.fill("orders", 100)
		outcome := target.do(linkapi.Command{Op: linkapi.OpCheck})
		if c := outcome.Checked; c.Bytes/10_000 != 10 || c.EstimateMs <= 0 || slices.ContainsFunc(c.Findings, func(f linkapi.Finding) bool { return f.Blocks }) {
			t.Fatalf("the check says %+v, %q", c, outcome.Notes)
		}
	})
}

func TestCheckFindsMissingRights(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source := newSecuredSite(t, embedded.Topic("open", 1), embedded.Topic("unread", 1), embedded.Topic("undescribed", 1), embedded.Topic("hidden", 1),
			embedded.Allow("link", "topic:open", "Read", "DescribeConfigs"),
			embedded.Allow("link", "topic:unread", "Describe", "DescribeConfigs"),
			embedded.Allow("link", "topic:undescribed", "Read"))
		target := newSite(t)
		source.fill("open", 200)
		source.fill("unread", 1)
		cmd := linkapi.Command{Op: linkapi.OpCheck, Spec: specFor(source), Credentials: source.loginAs("link")}
		cmd.Spec.Topics.Include = []string{"open", "un.*", "hidden"}
		outcome := target.do(cmd)
		mustFind(t, outcome.Checked, true, "unread", "Read right")
		mustFind(t, outcome.Checked, true, "undescribed", "DescribeConfigs right")
		mustFind(t, outcome.Checked, true, "hidden", "Describe right")
		mustFind(t, outcome.Checked, false, "", "may not describe every topic")
		mustSay(t, outcome.Notes, "estimated from samples", "leave out 1 partition", "SCRAM users")
		if bytes := outcome.Checked.Bytes; bytes < 200_000 || bytes > 220_000 {
			t.Fatalf("200 kB are estimated as %d bytes", bytes)
		}

		cmd.Spec.Topics.Include = []string{"unread"}
		if c := target.do(cmd).Checked; c.Bytes != -1 || c.EstimateMs != -1 {
			t.Fatalf("what cannot be read has the numbers %+v", c)
		}
		cmd.Credentials = source.loginAs("root")
		mustFind(t, target.do(cmd).Checked, false, "", "SCRAM users", "alice")
	})
}

func TestCheckBoundsItsFindings(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		var topics []embedded.Option
		for i := range 25 {
			topics = append(topics, embedded.Topic(fmt.Sprint("t", i), 1))
		}
		source := newSite(t, topics...)
		checked := newSite(t, topics...).do(linkapi.Command{Op: linkapi.OpCheck, Spec: specFor(source)}).Checked
		mustFind(t, checked, true, "", "5 more topics")
	})
}

func TestCheckSaysWhatKerberosClientsNeed(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source := newSite(t, embedded.Topic("orders", 1), embedded.Config("sasl.kerberos.service.name", "kafka"),
			embedded.Config("sasl.kerberos.principal.to.local.rules", "RULE:[1:$1]/L"))
		checked := newSite(t).do(linkapi.Command{Op: linkapi.OpCheck, Spec: specFor(source)}).Checked
		mustFind(t, checked, false, "", "has no listener with GSSAPI")
		mustFind(t, checked, false, "", "rules=RULE:[1:$1]/L")
	})
}
