package bundle

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
)

func TestWorkThatIgnoresItsTimeIsAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, err := within(t.Context(), time.Minute, func(context.Context) (int, error) {
			<-t.Context().Done()
			return 0, nil
		})
		if err == nil || !strings.Contains(err.Error(), "no response within 1m") {
			t.Error(err)
		}
	})
}
