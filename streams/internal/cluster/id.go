package cluster

import (
	"context"
	"log/slog"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ID returns the ID of the cluster, or "" if it has none.
func ID(ctx context.Context, log *slog.Logger, client *kgo.Client) (id string, err error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	err = Retry(ctx, log, "asking for the cluster's ID", func() error {
		resp, err := req.RequestWith(ctx, client)
		if err == nil && resp.ClusterID != nil {
			id = *resp.ClusterID
		}
		return err
	})
	return id, err
}
