package admin

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// ErrNoLinks is the error of a broker that ignores the commands for links.
var ErrNoLinks = errors.New("this broker has no links: it is Apache Kafka, or Moldau 0.2.0 or earlier; " +
	"run the command against the cluster that receives the copy")

// SendLinkCommand has a broker carry out a command. Only ctx bounds the wait, and the broker gives up when it ends.
// An outcome may come with an error, and then says what was done.
func SendLinkCommand(ctx context.Context, broker kmsg.Requestor, cmd linkapi.Command) (linkapi.Outcome, error) {
	req := kmsg.NewPtrAlterReplicaLogDirsRequest()
	linkapi.CommandField.Set(&req.UnknownTags, cmd)
	resp, err := broker.Request(ctx, patientRequest{req})
	if err != nil {
		return linkapi.Outcome{}, err
	}
	outcome, err := linkapi.OutcomeField.Get(&resp.(*kmsg.AlterReplicaLogDirsResponse).UnknownTags)
	switch {
	case err != nil:
		return linkapi.Outcome{}, err
	case outcome == nil:
		return linkapi.Outcome{}, ErrNoLinks
	case outcome.ErrorCode == kerr.UnknownServerError.Code: // the code says nothing
		return *outcome, errors.New(outcome.Message)
	}
	return *outcome, ResponseError(outcome.ErrorCode, &outcome.Message)
}
