package admin

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/bucketclaim"
)

// BucketPreview is what one broker finds in its bucket, or why it cannot tell.
type BucketPreview struct {
	Broker int32 `json:"broker"`
	bucketclaim.Preview
	Err error `json:"-"`
}

// PreviewBuckets asks every broker that is not fenced who owns its bucket.
func PreviewBuckets(ctx context.Context, client *kgo.Client, members []kmsg.DescribeClusterResponseBroker) []BucketPreview {
	return askLiveBrokers(members, func(b kmsg.DescribeClusterResponseBroker) BucketPreview {
		preview, err := sendBucketCommand(ctx, client, b.NodeID, bucketclaim.Command{})
		return BucketPreview{Broker: b.NodeID, Preview: preview, Err: err}
	})
}

// ClaimBucket makes the cluster the owner of a broker's bucket. Unless acceptLoss is set, it fails if
// the bucket lacks records that the cluster has uploaded. See bucketclaim.Command for keep.
func ClaimBucket(ctx context.Context, client *kgo.Client, broker int32, acceptLoss bool, keep string) error {
	_, err := sendBucketCommand(ctx, client, broker, bucketclaim.Command{Claim: true, AcceptLoss: acceptLoss, Keep: keep})
	return err
}

func sendBucketCommand(ctx context.Context, client *kgo.Client, broker int32, cmd bucketclaim.Command) (bucketclaim.Preview, error) {
	req := kmsg.NewPtrAlterReplicaLogDirsRequest()
	bucketclaim.CommandField.Set(&req.UnknownTags, cmd)
	resp, err := req.RequestWith(ctx, client.Broker(int(broker)))
	if err != nil {
		return bucketclaim.Preview{}, err
	}
	outcome, err := bucketclaim.OutcomeField.Get(&resp.UnknownTags)
	switch {
	case err != nil:
		return bucketclaim.Preview{}, err
	case outcome == nil:
		return bucketclaim.Preview{}, fmt.Errorf("the release of broker %d does not support this", broker)
	}
	return outcome.Preview, ResponseError(outcome.ErrorCode, &outcome.Message)
}
