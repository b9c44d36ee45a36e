package kafkakinds

import (
	"cmp"
	"math/rand/v2"
	"testing"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/client/admin"
)

func randomRetention(random *rand.Rand, complete bool) map[string]string {
	values := make(map[string]string)
	pick := func(name string, choices ...string) {
		if complete || random.IntN(2) == 0 {
			values[name] = choices[random.IntN(len(choices))]
		}
	}
	pick("cleanup.policy", "delete", "compact", "compact,delete")
	pick("retention.ms", "-1", "1", "2")
	pick("retention.bytes", "-1", "1", "2")
	return values
}

// deleted models a log: it has a bit for each of five records that a broker would delete.
func deleted(defaults, own map[string]string) (records int) {
	value := func(name string) string { return cmp.Or(own[name], defaults[name]) }
	beyond := map[string]int{"1": 0b11, "2": 0b10}
	if value("cleanup.policy") != "compact" {
		records = beyond[value("retention.ms")] | beyond[value("retention.bytes")]<<2
	}
	if value("cleanup.policy") != "delete" {
		records |= 1 << 4
	}
	return records
}

// A run may be killed between its steps, so the state in between counts too.
func TestLossIsReportedExactlyIfAStateOnTheWayDeletesMore(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		d := defaults{before: randomRetention(random, true), after: randomRetention(random, true)}
		live, wanted := randomRetention(random, false), randomRetention(random, false)
		stage, loss := judgeOverrides(admin.Overrides{Values: live}, wanted, []defaults{d})
		loss += lossByDefaults(live, wanted, []defaults{d})
		between := deleted(d.after, live)
		if stage < apply.SetDefaults {
			between = deleted(d.before, wanted)
		}
		if lost := (between | deleted(d.after, wanted)) &^ deleted(d.before, live); (lost != 0) != (loss != "") {
			t.Fatalf("%v to %v under %v loses %05b, but the plan says %q", live, wanted, d, lost, loss)
		}
	}
}

func TestLossWithUnreadableDefaults(t *testing.T) {
	for _, c := range []struct {
		name, from, to string
		loses          bool
	}{
		{"retention.ms", "5", "", true},
		{"retention.ms", "5", "6", false},
		{"remote.storage.enable", "true", "", true},
		{"remote.storage.enable", "true", "FALSE", true},
		{"delete.retention.ms", "5", "4", true},
		{"min.compaction.lag.ms", "5", "4", true},
		{"local.retention.ms", "5", "4", false},
	} {
		live := admin.Overrides{Values: map[string]string{c.name: c.from}, Inherited: map[string]string{"cleanup.policy": "compact,delete"}}
		wanted := map[string]string{c.name: c.to}
		if c.to == "" {
			wanted = nil
		}
		if _, loss := judgeOverrides(live, wanted, nil); (loss != "") != c.loses {
			t.Errorf("%+v: got %q", c, loss)
		}
	}
}
