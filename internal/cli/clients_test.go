package cli

import (
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestClientsAndDoctorShowPushedErrors(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t)
		c.ok("", "topic", "create", "t")
		c.ok("", "clients", "subscribe", "all", "--metrics", "*", "--interval", "1s")
		failed := kgo.Metric{Name: "org.apache.kafka.producer.record.error.total", Type: kgo.MetricTypeSum}
		producer := c.NewClient(kgo.ClientID("billing"), kgo.UserMetricsFn(func() iter.Seq[kgo.Metric] {
			failed.ValueInt += 1000
			return slices.Values([]kgo.Metric{failed})
		}))
		if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		row := regexp.MustCompile(`(?m)^billing +ANONYMOUS +127.0.0.1 +kgo .* \d+000 +-$`)
		pollState(t, "the errors in the list", func() (bool, any) {
			got := c.run("", "clients")
			return row.MatchString(got.stdout) && strings.Contains(got.stderr, "failed to deliver"), got
		})
		pollState(t, "the warning of doctor", func() (bool, any) {
			check := c.diagnose(nil)["clients"]
			return strings.Contains(fmt.Sprint(check.Warnings), `failed to deliver records: "billing"`), check
		})
	})
}

func TestClientsNamesTheBrokerThatIsMissing(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cluster := testcluster.Start(t, embedded.Nodes(3))
		c := connectTo(t, cluster.Addrs()[0])
		if err := cluster.Crash(3); err != nil {
			t.Fatal(err)
		}
		pollState(t, "an incomplete list", func() (bool, any) {
			got := c.run("", "clients")
			return got.status != command.StatusOK && strings.Contains(got.stderr, "broker 3 ") && strings.Contains(got.stdout, "\nmoldau "), got
		})
	})
}
