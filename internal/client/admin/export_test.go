package admin

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// JudgeTxnsAt is for a test with a broker, which must be outside this package: a broker imports it.
func JudgeTxnsAt(ctx context.Context, client *kgo.Client, topics []kmsg.MetadataResponseTopic, now time.Time) (h Health) {
	h.judgeTxns(findStuckTxns(ctx, client, topics, now))
	return h
}
