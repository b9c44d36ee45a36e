package tier

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
)

func TestOnlyLoggedFailuresAreLoggedAsRecovered(t *testing.T) {
	cause := errors.New("no response")
	for err, want := range map[error]int{cause: 1, ownerError{cause}: 0} {
		var log strings.Builder
		task := &task{s: &Service{}, logger: slog.New(slog.NewTextHandler(&log, nil))}
		task.fail(jobPrepare, err)
		task.succeed(jobPrepare)
		task.succeed(jobPrepare)
		if got := strings.Count(log.String(), "has recovered"); got != want {
			t.Errorf("after a %T, %d recoveries were logged, want %d:\n%s", err, got, want, &log)
		}
		if left := task.failures[jobPrepare].err; left != nil {
			t.Errorf("the job still has the failure %v", left)
		}
	}
}
