package topics

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

// The tests that need a broker are in package integration.

func TestPermanent(t *testing.T) {
	for err, want := range map[error]bool{
		context.DeadlineExceeded: false, errors.New("connection reset"): false, kerr.NotLeaderForPartition: false,
		kerr.TopicAuthorizationFailed: true, kerr.SaslAuthenticationFailed: true,
	} {
		if got := Permanent(fmt.Errorf("wrapped: %w", err)); got != want {
			t.Errorf("Permanent(%v) = %v", err, got)
		}
	}
}
