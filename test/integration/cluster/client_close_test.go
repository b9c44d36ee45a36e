package cluster

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

// The assertion is that of package virtual: no goroutine outlives the test.
func TestConsumerWithAnUnreadErrorLeavesNoGoroutine(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := testcluster.Start(t, embedded.Topic("t", 1))
		rejected := kgo.SessionTimeout(24 * time.Hour)
		client, err := kgo.NewClient(c.Options(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.BlockRebalanceOnPoll(), rejected)...)
		c.Must(err)
		time.Sleep(2 * time.Second)
		client.LeaveGroup()
		kclient.CloseAfterLeaving(client)
		client.LeaveGroup() // as the goroutine of Close does if it is scheduled late
	})
}
