package handler

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

// TestWordsAreOfThisError: in general INVALID_REQUEST blames the client's library.
func TestWordsAreOfThisError(t *testing.T) {
	for want, err := range map[string]error{
		"root always has a level":   fmt.Errorf("root always has a level: %w", kerr.InvalidRequest),
		kerr.InvalidRequest.Error(): kerr.InvalidRequest,
		"disk: it is gone":          fmt.Errorf("disk: %w", fmt.Errorf("it is gone")),
	} {
		if got := *new(errorMessageBudget).message(err); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
