package kclient

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/synctest"
)

func TestRepeatedWarningsAreLeftOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		logger := newClientLogger(slog.New(slog.NewTextHandler(&out, nil)))
		for range 25 {
			logger.Log(kgo.LogLevelWarn, "first")
			logger.Log(kgo.LogLevelError, "second")
			time.Sleep(time.Second)
		}
		if got := out.String(); strings.Count(got, "msg=first") != 3 || strings.Count(got, "msg=second") != 3 {
			t.Errorf("got:\n%s", got)
		}
	})
}
