package cluster

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestOldMessageFormatStopsItsTopic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source, target := newMockSource(t, "fine", "tiny", "mixed"), newSite(t)
		source.add("tiny", formatV1, "x") // shorter than the header of a batch
		source.add("mixed", formatV2, "new")
		source.add("mixed", formatV1, strings.Repeat("old", 100))
		source.add("mixed", formatV2, "beyond")
		target.link(source.spec())

		mustSay(t, target.awaitState("tiny", linkapi.Stopped).Problem, "message format v1 at offset 0", "mirror connector")
		mustSay(t, target.awaitState("mixed", linkapi.Stopped).Problem, "message format v1 at offset 1")
		target.mustHave("tiny")
		target.mustHave("mixed", "0@0=new")
		source.add("fine", formatV2, "a")
		target.mustHave("fine", "0@0=a")
	})
}

func TestHangingBrokerFailsOnlyItsTopics(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source, target := newMockSource(t, "fine", "stuck"), newSite(t)
		source.add("stuck", formatV2, "a")
		target.link(source.spec())
		target.mustHave("stuck", "0@0=a")

		source.setFate(func(broker int, _ kmsg.Key) fate { return []fate{answered, ignored}[broker] })
		source.add("stuck", formatV2, "b")
		stuck := target.awaitState("stuck", linkapi.Failing)
		mustSay(t, stuck.Problem, "does not respond")
		if stuck.LagMs <= 0 {
			t.Errorf("the status has no lag: %+v", stuck)
		}
		source.add("fine", formatV2, "a")
		target.mustHave("fine", "0@0=a")

		source.setFate(nil)
		target.mustHave("stuck", "0@0=a", "0@1=b")
	})
}

// A request for metadata may go to any broker, so one that is broken can fail many in a row.
func TestCopyGoesOnWithoutTheSourcesMetadata(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source, target := newMockSource(t, "fine", "stuck"), newSite(t)
		source.add("fine", formatV2, "a")
		target.link(source.spec())
		target.mustHave("fine", "0@0=a")

		source.setFate(func(broker int, key kmsg.Key) fate {
			if broker == 1 || key == kmsg.Metadata {
				return hungUp
			}
			return answered
		})
		target.awaitState("stuck", linkapi.Failing)
		target.awaitStatus("the link has no metadata", func(s linkapi.Status) bool { return s.Problem != "" })
		source.add("fine", formatV2, "b")
		target.mustHave("fine", "0@0=a", "0@1=b")
	})
}

func TestHangingSourceIsNotLinked(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source, target := newMockSource(t, "orders"), newSite(t)
		source.setFate(func(int, kmsg.Key) fate { return ignored })
		_, err := target.try(linkapi.Command{Op: linkapi.OpCreate, Spec: source.spec()})
		mustSay(t, err, "the source does not respond")
		_, err = target.try(linkapi.Command{Op: linkapi.OpStatus})
		mustSay(t, err, "does not exist")
	})
}
