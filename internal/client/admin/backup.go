package admin

import (
	"context"
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/backupapi"
)

// ErrNoBackups is the error of a broker that ignores the commands for a backup.
var ErrNoBackups = errors.New("this broker has no backups: it is Apache Kafka, or Moldau 0.2.0 or earlier")

// patientRequest is a request whose response kgo awaits for 24 days, and on a connection that it
// does not use for metadata. Otherwise it gives up after ten seconds.
type patientRequest struct {
	*kmsg.AlterReplicaLogDirsRequest
}

func (patientRequest) Timeout() int32 { return math.MaxInt32 }

// SendBackupCommand has a broker carry out a command. Only ctx bounds the wait, and the broker gives up when it ends.
func SendBackupCommand(ctx context.Context, broker kmsg.Requestor, cmd backupapi.Command) (backupapi.Outcome, error) {
	req := kmsg.NewPtrAlterReplicaLogDirsRequest()
	backupapi.CommandField.Set(&req.UnknownTags, cmd)
	resp, err := broker.Request(ctx, patientRequest{req})
	if err != nil {
		return backupapi.Outcome{}, err
	}
	outcome, err := backupapi.OutcomeField.Get(&resp.(*kmsg.AlterReplicaLogDirsResponse).UnknownTags)
	switch {
	case err != nil:
		return backupapi.Outcome{}, err
	case outcome == nil:
		return backupapi.Outcome{}, ErrNoBackups
	case outcome.ErrorCode == kerr.UnknownServerError.Code: // the code says nothing
		return backupapi.Outcome{}, errors.New(outcome.Message)
	}
	return *outcome, ResponseError(outcome.ErrorCode, &outcome.Message)
}
