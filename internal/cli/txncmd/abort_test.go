package txncmd

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestExplainOwnerNamesTheState(t *testing.T) {
	got := explainOwner(&kadm.DescribedTransaction{TxnID: "x", State: "PrepareCommit"})
	if !strings.Contains(got, "is in state PrepareCommit") {
		t.Errorf("got %q", got)
	}
}
