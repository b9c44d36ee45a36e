package cluster

import (
	"testing"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// awaitEvicted waits until a partition has no records on its leader's disk.
func (s *site) awaitEvicted(topic string, end int64) {
	s.t.Helper()
	wait.UntilState(s.t, "the records are only in the bucket", func() (bool, any) {
		local, err := s.Admin.ListLocalLogStartOffsets(s.t.Context(), topic)
		return err == nil && local[topic][0].Offset == end, local
	})
}

func TestTieredCopy(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source := newSite(t, embedded.Topic("orders", 2))
		target := newSite(t, embedded.TieredStorage(), embedded.Config("log.retention.check.interval.ms", "50"),
			embedded.Config("remote.log.manager.task.interval.ms", "50"))
		write(t, source.Client, "orders", 0, "gone", "a", "b")
		write(t, source.Client, "orders", 1, "gone")
		testclient.Must(t, source.trim("orders", 0, 1))
		testclient.Must(t, source.trim("orders", 1, 1))
		spec := specFor(source)
		spec.TopicConfigs = map[string]string{"remote.storage.enable": "true", "local.retention.ms": "1"}
		target.link(spec)
		target.awaitEvicted("orders", 3)
		awaitSame(source, target, "orders")

		testclient.Must(t, target.Crash(1)) // its last batch is then compared from the bucket
		write(t, source.Client, "orders", 0, "c")
		testclient.Must(t, source.trim("orders", 0, 2))
		testclient.Must(t, target.Restart(t.Context(), 1))
		awaitSame(source, target, "orders")

		spec.OwnRetention = true
		target.do(linkapi.Command{Op: linkapi.OpSet, Spec: spec})
		testclient.Must(t, source.trim("orders", 0, 4))
		write(t, source.Client, "orders", 0, "d")
		target.awaitEvicted("orders", 5)
		target.do(linkapi.Command{Op: linkapi.OpPromote, QuietMs: 2000}) // outlasts a round that follows the start
		write(t, target.Client, "orders", 1, "own")
		target.mustHave("orders", "0@2=b", "0@3=c", "0@4=d", "1@1=own")
	})
}
