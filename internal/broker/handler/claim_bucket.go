package handler

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/bucketclaim"
)

// claimBucket carries out the command that the request has for this broker's bucket, if any.
func (h *Handlers) claimBucket(x *server.Exchange, req *kmsg.AlterReplicaLogDirsRequest, resp *kmsg.AlterReplicaLogDirsResponse, denied error) {
	var outcome bucketclaim.Outcome
	cmd, err := bucketclaim.CommandField.Get(&req.UnknownTags)
	switch {
	case err != nil:
		err = fmt.Errorf("%w: %w", err, kerr.InvalidRequest)
	case cmd == nil:
		return
	case denied != nil:
		err = denied
	case h.ClaimBucket == nil:
		err = fmt.Errorf("broker %d has no bucket; set remote.storage.url: %w", h.Node, kerr.InvalidRequest)
	default:
		x.Park()
		outcome.Preview, err = h.ClaimBucket(x.Context(), *cmd)
	}
	if err != nil {
		outcome.ErrorCode = code(err)
		outcome.Message = *message(err)
	}
	bucketclaim.OutcomeField.Set(&resp.UnknownTags, outcome)
}
