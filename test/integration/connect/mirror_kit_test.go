package connect_test

import (
	"context"
	"errors"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/connecttest"
	"github.com/moldau/moldau/connect/mirror"
	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/connect/kithook"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestMirrorKit(t *testing.T) {
	t.Parallel()
	kithook.Wrap(t, virtual.Parallel)
	connecttest.TestSource(t, mirror.Source, func(t *testing.T) connecttest.SourceSystem {
		s := newMirrorSite(t, embedded.Topic("t", 3)) // both source and target, which the prefix allows
		return connecttest.SourceSystem{
			Config:        mirrorConfig(s, "source.cluster.max.poll.records=4"),
			ClientOptions: s.Options(),
			Write: func(ctx context.Context, item int) error {
				return s.Client.ProduceSync(ctx, &kgo.Record{Topic: "t", Partition: int32(item % 3), Value: []byte(strconv.Itoa(item))}).FirstErr()
			},
			Outage: func() func() {
				stopped := s.Stop()
				return func() {
					if err := errors.Join(stopped, s.Restart(t.Context())); err != nil {
						t.Error(err)
					}
				}
			},
			Item: func(r connect.Record) (int, bool) {
				item, err := strconv.Atoi(string(r.Value.Value.([]byte)))
				return item, err == nil
			},
		}
	})
}
