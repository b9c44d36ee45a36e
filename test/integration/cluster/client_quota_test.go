package cluster

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

// startOverQuota returns a cluster whose clients have used up their fetch quota for many seconds. The
// group g has not read the only record of topic t.
func startOverQuota(t *testing.T) *testcluster.Cluster {
	c := testcluster.Start(t, embedded.Topic("t", 1))
	producer := c.NewClient(kgo.ProducerBatchCompression(kgo.NoCompression()))
	c.Must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 250_000)}).FirstErr())
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, 0, -1)
	c.Must(c.Admin.CommitAllOffsets(t.Context(), "g", offsets))
	altered, err := c.Admin.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id"}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 10_000}},
	}})
	c.Must(err)
	c.Must(altered[0].Err)
	time.Sleep(time.Second) // the broker applies it
	c.Must(fetchFirst(t, c))
	return c
}

func fetchFirst(t *testing.T, c *testcluster.Cluster) error {
	reader := kclient.Reader{Client: c.NewClient(), Topic: "t"}
	_, err := reader.Fetch(t.Context(), 0)
	return err
}

func TestReaderWaitsForItsQuota(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startOverQuota(t)
		c.Must(fetchFirst(t, c))
	})
}

func TestLagInSecondsUnderAQuota(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startOverQuota(t)
		groups, err := admin.DescribeGroups(t.Context(), c.Client, "g")
		c.Must(err)
		c.Must(admin.ReadLag(t.Context(), c.Client, groups))
		readWithin := func(timeout time.Duration) error {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			return admin.ReadLagSeconds(ctx, c.NewClient(), groups, time.Now())
		}
		if err := readWithin(time.Second); !errors.Is(err, kerr.ThrottlingQuotaExceeded) {
			t.Errorf("without time to wait: %v", err)
		}
		if err := readWithin(5 * time.Minute); err != nil || groups[0].LagSeconds == nil {
			t.Errorf("with time to wait: %v, %+v", err, groups[0])
		}
	})
}

func TestHealthNamesTheQuota(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startOverQuota(t)
		health, err := admin.CheckHealth(t.Context(), c.Client, c.Client, admin.DefaultHealthOptions(5*time.Second))
		c.Must(err)
		advises := func(word string) bool {
			return slices.ContainsFunc(health.Warnings, func(p admin.Problem) bool { return strings.Contains(p.Do, word) })
		}
		if !advises("quota") || advises("leader") {
			t.Errorf("the warnings are %+v", health.Warnings)
		}
	})
}
