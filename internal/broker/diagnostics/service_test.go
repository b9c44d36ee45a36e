package diagnostics

import (
	"context"
	"errors"
	"io"
	"runtime/pprof"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/kafka/debugapi"
)

func serviceWith(metrics func(io.Writer) error) *Service {
	return NewService(Node{
		Config:  func() *config.Broker { return new(config.Broker) },
		Status:  func() debugapi.Status { return debugapi.Status{} },
		Metrics: metrics,
	})
}

func TestHungPartHoldsOneGoroutineAndNoOtherPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hung atomic.Int32
		s := serviceWith(func(io.Writer) error {
			hung.Add(1)
			<-t.Context().Done()
			return nil
		})
		for range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			if _, err := s.Collect(ctx, debugapi.Request{Part: debugapi.PartMetrics}); !errors.Is(err, context.DeadlineExceeded) {
				t.Error(err)
			}
			cancel()
		}
		if _, err := s.Collect(t.Context(), debugapi.Request{Part: debugapi.PartStatus}); err != nil || hung.Load() != 1 {
			t.Errorf("%d goroutines hang, and the status gives %v", hung.Load(), err)
		}
	})
}

func TestLargePartSaysThatItIsCut(t *testing.T) {
	s := serviceWith(func(w io.Writer) error {
		_, first := io.WriteString(w, "fits")
		_, second := w.Write(make([]byte, debugapi.PartBytesMax))
		return errors.Join(first, second)
	})
	resp, err := s.Collect(t.Context(), debugapi.Request{Part: debugapi.PartMetrics})
	if err != nil || len(resp.Data) == 0 || !strings.Contains(resp.Lacks, "32 MiB") {
		t.Errorf("%d bytes that lack %q, and %v", len(resp.Data), resp.Lacks, err)
	}
}

func TestGoroutinesHaveNoLabels(t *testing.T) {
	pprof.Do(t.Context(), pprof.Labels("key", "canary"), func(context.Context) {
		var out strings.Builder
		if err := writeGoroutines(&out); err != nil || strings.Contains(out.String(), "canary") || !strings.Contains(out.String(), t.Name()) {
			t.Error(err, out.String())
		}
	})
}
