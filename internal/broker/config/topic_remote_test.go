package config

import (
	"fmt"
	"strings"
	"testing"
)

// configs parses "a=1 b=2".
func configs(text string) map[string]string {
	set := make(map[string]string)
	for _, field := range strings.Fields(text) {
		name, value, _ := strings.Cut(field, "=")
		set[name] = value
	}
	return set
}

func TestTopicRemote(t *testing.T) {
	const week = 7 * 24 * 3600 * 1000
	type resolved struct {
		localMs, localBytes, lagMs, lagBytes int64
		paused                               bool
	}
	for _, c := range []struct {
		defaults, topic string
		want            resolved
	}{
		{"", "", resolved{week, -1, 0, -1, false}},
		{"", "retention.ms=5 retention.bytes=6", resolved{5, 6, 0, 6, false}},
		{"", "retention.ms=-1 retention.bytes=-2", resolved{-1, -1, 0, -1, false}},
		{"", "cleanup.policy=compact retention.ms=5", resolved{5, -1, 0, -1, false}},
		{"log.local.retention.ms=3 log.local.retention.bytes=4", "", resolved{3, 4, 0, 4, false}},
		{"log.local.retention.ms=3", "local.retention.ms=-2", resolved{week, -1, 0, -1, false}},
		{"", "remote.copy.lag.ms=-1 remote.copy.lag.bytes=9", resolved{week, -1, week, 9, false}},
		{"log.local.retention.ms=3", "remote.copy.lag.ms=8", resolved{3, -1, 3, -1, false}},
		{"", "retention.ms=-1 remote.copy.lag.ms=-1", resolved{-1, -1, 0, -1, false}},
		{"", "remote.log.copy.disable=true", resolved{week, -1, 0, -1, true}},
		{"log.cleanup.policy=compact", "remote.log.copy.disable=true remote.copy.lag.ms=8", resolved{week, -1, 0, -1, false}},
	} {
		b := newBroker(t, properties(t, "node.id=1")).With(Dynamic{ClusterDefault: configs(c.defaults)})
		topic := b.Topic(configs("remote.storage.enable=TRUE " + c.topic))
		l, r := topic.Log, topic.Remote
		got := resolved{l.LocalRetentionMs, l.LocalRetentionBytes, r.CopyLagMs, r.CopyLagBytes, r.CopyDisabled}
		if got != c.want || !l.Tiered || !r.Enabled {
			t.Errorf("%q over %q: %+v, tiered %v and %v; want %+v", c.topic, c.defaults, got, l.Tiered, r.Enabled, c.want)
		}
	}
}

// The rules that Apache Kafka has too are also compared with it, in test/compat/oracle.
func TestValidateTiering(t *testing.T) {
	const (
		on      = "remote.storage.enable=true "
		off     = "remote.storage.enable=false "
		erase   = "remote.log.delete.on.disable=true "
		pause   = "remote.log.copy.disable=true "
		compact = "cleanup.policy=compact "
		both    = "cleanup.policy=compact,delete "
		hour    = "log.local.retention.ms=3600000"
	)
	b := newBroker(t, properties(t, tieredNode+"remote.storage.url=file:///mnt/bucket"))
	s := NewSchema(func() *Broker { return b })
	for _, c := range []struct{ rule, defaults, before, after, want string }{
		{"new", "", "", on, ""},
		{"stored by an earlier release", "", "", pause + compact + "local.retention.ms=-1 retention.ms=1", ""},
		{"turned off", "", on, off, "remote.storage.enable=false turns tiered storage off, which deletes"},
		{"left out", "", on, "retention.ms=-1", "leaving out remote.storage.enable turns"},
		{"left out with the consent", "", on + erase, "", "also set remote.log.delete.on.disable=true"},
		{"in capitals", "", "remote.storage.enable=True", "remote.storage.enable=FALSE", "turns tiered storage off"},
		{"with consent", "", on, off + erase, ""},
		{"compacted and turned off", "", on + compact, off + erase + compact, "first add delete to cleanup.policy"},
		{"compacted, and the policy left out", "", on + compact, erase, "first add delete"},
		{"compacted while it is turned off", "", on, off + erase + compact, "first add delete"},
		{"compacted by default", "log.cleanup.policy=compact", on, off + erase, "first add delete"},
		{"the advice", "", on + compact, on + both, ""},
		{"after the advice", "", on + both, off + erase + both, ""},
		{"compacted and paused", "", on + both, on + both + pause, "cannot be paused"},
		{"paused and compacted", "", on + pause, on + pause + compact, "cannot be paused"},
		{"compacted and delayed", "", "", on + compact + "remote.copy.lag.ms=1", "cannot be delayed"},
		{"compacted, all local", "", "", on + compact + "local.retention.ms=-1", ""},
		{"deleted too, all local", "", "", on + both + "local.retention.ms=-1", "local.retention.ms=-1 keeps more than retention.ms=604800000 (the brokers' default)"},
		{"a longer default", hour, "", on + "retention.ms=1", "local.retention.ms=3600000 (the brokers' default) keeps more than retention.ms=1,"},
		{"a default that came later", hour, on + "retention.ms=1", on + "retention.ms=1 segment.ms=5", ""},
		{"a new conflict with it", hour, on + "retention.ms=1", on + "retention.ms=2", "keeps more"},
		{"paused with local retention", hour, on, on + pause, "set local.retention.ms=-2"},
		{"paused as advised", hour, on, on + pause + "local.retention.ms=-2", ""},
		{"a long delay", hour, "", on + "remote.copy.lag.ms=3600001", "more than the local retention of 3600000 ms"},
		{"a large delay", "", "", on + "retention.bytes=5 remote.copy.lag.bytes=6", "more than the local retention of 5 bytes"},
	} {
		err := s.ValidateTiering("t", configs(c.defaults), configs(c.before), configs(c.after))
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: %v\nwant %q", c.rule, err, c.want)
		}
	}

	compacted := on + "cleanup.policy=compact "
	if err := s.ValidateTiering("connect-configs", nil, nil, configs(compacted)); !strings.Contains(fmt.Sprint(err), "passwords") {
		t.Errorf("a topic of secrets: %v", err)
	}
	if err := s.ValidateTiering("connect-configs", nil, nil, configs(compacted+"backup.encrypt=false")); err != nil {
		t.Errorf("as advised: %v", err)
	}

	b = newBroker(t, properties(t, "node.id=7"))
	if err := s.ValidateTiering("t", nil, nil, configs(on)); !strings.Contains(fmt.Sprint(err), "not set up on the controller, node 7") {
		t.Errorf("without tiered storage: %v", err)
	}
	if err := s.ValidateTiering("t", nil, configs(on), configs(on+pause)); err != nil {
		t.Errorf("a controller that has lost the setting blocks a tiered topic: %v", err)
	}
	if err := s.ValidateTiering("t", nil, configs(on), nil); err == nil {
		t.Error("a controller that has lost the setting lets tiering be turned off")
	}
}
