package mirror

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/moldau/moldau/connect"
)

func TestWarnsOfAShorterRetention(t *testing.T) {
	topic := func(policy, retention string) kadm.ResourceConfig {
		return kadm.ResourceConfig{Name: "t", Configs: []kadm.Config{{Key: "cleanup.policy", Value: &policy}, {Key: "retention.ms", Value: &retention}}}
	}
	for _, c := range []struct {
		policy, source, target string
		warnings               int
	}{{"delete", "-1", "5", 1}, {"compact,delete", "6", "5", 1}, {"delete", "5", "5", 0}, {"delete", "5", "-1", 0}, {"compact", "6", "5", 0}} {
		var log bytes.Buffer
		w := newWatcher(new(config), &connect.Task{Connector: connect.Connector{Logger: slog.New(slog.NewTextHandler(&log, nil))}}, nil)
		w.synced = map[string]map[string]string{}
		for range 2 {
			if err := w.syncTopic(t.Context(), topic(c.policy, c.source), topic(c.policy, c.target)); err != nil {
				t.Fatal(err)
			}
		}
		if strings.Count(log.String(), "shorter retention.ms") != c.warnings {
			t.Errorf("%+v: logged %q", c, &log)
		}
	}
}
