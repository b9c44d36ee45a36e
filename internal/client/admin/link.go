package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"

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

// LinkedTopics returns the lineage of those topics that a link copies now, and whose configs the client may describe.
func LinkedTopics(ctx context.Context, broker kmsg.Requestor, topics []string) (map[string]*linkapi.Lineage, error) {
	linked := make(map[string]*linkapi.Lineage)
	for batch := range slices.Chunk(topics, ConfigBatch) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, name := range batch {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeTopic,
				ResourceName: name,
				ConfigNames:  []string{"cleanup.policy"}, // none would mean all
			})
		}
		resp, err := req.RequestWith(ctx, broker)
		if err != nil {
			return nil, fmt.Errorf("cannot tell which topics are linked: %w", err)
		}
		for _, r := range resp.Resources {
			if lineage, _ := linkapi.LineageField.Get(&r.UnknownTags); lineage != nil && !lineage.Ended {
				linked[r.ResourceName] = lineage
			}
		}
	}
	return linked, nil
}
