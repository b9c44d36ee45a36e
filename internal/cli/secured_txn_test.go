package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// Coordinators omit the transactional ids that a user may not describe. That must not make a running
// transaction look as if it hung.
func TestTransactionsThatAUserCannotSee(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startSecured(t, []embedded.Option{
			embedded.Topic("t", 1), sesameUser("owner"), embedded.Allow("owner", "transactional-id:payments", "Describe"),
			sesameUser("operator"), embedded.Allow("operator", "topic:*", "Read"), embedded.Allow("operator", "cluster", "Alter"),
		})
		producer := c.NewClient(kgo.TransactionalID("payments"), kgo.TransactionTimeout(10*time.Minute))
		if err := producer.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("v")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		as := func(user string) string { return " --command-config " + propertiesFile(t, c.ClientProperties(user)) }
		wait.UntilState(t, "every coordinator has loaded", func() (bool, any) {
			listed, err := kadm.NewClient(producer).ListTransactions(t.Context(), nil, nil)
			return err == nil && len(listed) == 1, err
		})
		if got := runSecured(t, "", "txn ls"+as("owner")); !strings.Contains(got, "payments") {
			t.Errorf("the owner sees %s", got)
		}
		runSecured(t, "needs Describe on all transactional ids", "txn ls --hanging"+as("operator"))
		runSecured(t, "needs Describe on all transactional ids", "txn abort t --partition 0 --start-offset 0"+as("operator"))
		runSecured(t, "is not hanging", "txn abort t --partition 0 --start-offset 0"+as("admin"))
	})
}

func TestDenyOnATransactionalID(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startSecured(t, []embedded.Option{
			embedded.Nodes(3), embedded.Topic("t", 1), sesameUser("operator"), embedded.Allow("operator", "topic:*", "Read"),
			embedded.Allow("operator", "cluster", "Alter"), embedded.Allow("operator", "transactional-id:*", "Describe"),
		})
		producer := c.NewClient(kgo.TransactionalID("payments"), kgo.TransactionTimeout(10*time.Minute))
		deny := kadm.NewACLs().Deny("User:operator").TransactionalIDs("payments").Operations(kadm.OpDescribe).ResourcePatternType(kadm.ACLPatternLiteral)
		if created, err := kadm.NewClient(producer).CreateACLs(t.Context(), deny); err != nil || created[0].Err != nil {
			t.Fatal(created, err)
		}
		if err := producer.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		operator := c.As("operator").Client
		for _, broker := range []int{1, 2, 3} {
			wait.UntilState(t, "the broker has the rule, and its coordinators have loaded", func() (bool, any) {
				described, err := (&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"payments"}}).RequestWith(t.Context(), operator.Broker(broker))
				if err != nil || described.TransactionStates[0].ErrorCode != kerr.TransactionalIDAuthorizationFailed.Code {
					return false, err
				}
				_, err = kadm.NewClient(operator).ListTransactions(t.Context(), nil, nil)
				return err == nil, err
			})
		}
		asOperator := " --command-config " + propertiesFile(t, c.ClientProperties("operator"))
		runSecured(t, "denies Describe on its transactional id", "txn ls --hanging"+asOperator)
		runSecured(t, "denies Describe on its transactional id", "txn abort t --partition 0 --start-offset 0"+asOperator)

		// Another tool does not ask. Every broker refuses it, whether or not it is the coordinator.
		id, epoch, err := producer.ProducerID(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		topics := []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{0}}}
		abort := &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{ProducerID: id, ProducerEpoch: epoch, Topics: topics}}}
		for _, broker := range []int{1, 2, 3} {
			written, err := abort.RequestWith(t.Context(), operator.Broker(broker))
			if err != nil || written.Markers[0].Topics[0].Partitions[0].ErrorCode != kerr.TransactionalIDAuthorizationFailed.Code {
				t.Errorf("broker %d: %+v, %v", broker, written, err)
			}
		}
	})
}
