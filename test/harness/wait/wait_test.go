package wait

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
)

// A recorder keeps the message of a failure.
type recorder struct{ failure string }

func (*recorder) Helper() {}

func (r *recorder) Fatalf(format string, args ...any) { r.failure = fmt.Sprintf(format, args...) }

func TestWaitEndsWhenTheConditionIsMet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		Until(t, "the third call", func() bool {
			calls++
			return calls >= 3
		})
		if calls != 3 {
			t.Errorf("the condition was checked %d times, want 3", calls)
		}
	})
}

func TestTimeoutReportsTheLastState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r recorder
		calls := 0
		UntilState(&r, "a leader", func() (bool, any) {
			calls++
			return false, calls
		})
		if want := fmt.Sprint(`waiting for "a leader": the last state is `, calls); !strings.HasSuffix(r.failure, want) {
			t.Errorf("the failure is %q, want it to end with %q", r.failure, want)
		}
	})
}

func TestCheckThatOutlastsTheTimeoutIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		Until(t, "the second call", func() bool {
			calls++
			time.Sleep(2 * timeout)
			return calls == 2
		})
	})
}
