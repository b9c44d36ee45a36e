package recordcmd

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestDescribeGap(t *testing.T) {
	result := &putResult{written: 6, failed: []*delivery{{index: 4, at: position{line: 5}}}}
	if got, want := describeGap(result), "the first record that failed is line 5; everything before it was written, and 2 later records too"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestRetriedErrorAfterGivingUpIsNoRejection(t *testing.T) {
	writing, giveUp := context.WithCancel(t.Context())
	before := deliveryError(writing, kerr.LeaderNotAvailable)
	giveUp()
	if after := deliveryError(writing, kerr.LeaderNotAvailable); before != kerr.LeaderNotAvailable || after != errNotAcknowledged {
		t.Errorf("before giving up: %v; after: %v", before, after)
	}
	if err := deliveryError(writing, kerr.MessageTooLarge); err != kerr.MessageTooLarge {
		t.Errorf("a rejection became %v", err)
	}
}
