package cli

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/client/admin"
)

// TestFirst: one that stands still is not waited for, and what fails counts only where all do.
func TestFirst(t *testing.T) {
	ask := func(ctx context.Context, who string) (string, error) {
		switch who {
		case "still":
			<-ctx.Done()
			return "", ctx.Err()
		case "good":
			return who, nil
		}
		return "", errors.New(who)
	}
	synctest.Test(t, func(t *testing.T) {
		got, err := admin.First(t.Context(), []string{"bad", "still", "good"}, ask)
		if got != "good" || err != nil {
			t.Errorf("%q, %v", got, err)
		}
		_, err = admin.First(t.Context(), []string{"bad", "worse"}, ask)
		if err == nil || !strings.Contains(err.Error(), "bad") || !strings.Contains(err.Error(), "worse") {
			t.Errorf("%v", err)
		}
	})
}

func TestInterruptedWhileConnecting(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	var stderr strings.Builder
	p := &Program{Stderr: &stderr, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		interrupt()
		<-ctx.Done()
		return nil, ctx.Err()
	}}
	const want = "moldau: interrupted before completion; check how far it got before you run it again\n"
	for _, brokers := range []string{"a", "a,b"} {
		stderr.Reset()
		if status := p.Main(ctx, []string{"topic", "ls", "-b", brokers}); status != command.StatusError || stderr.String() != want {
			t.Errorf("%s: status %d, %q", brokers, status, stderr.String())
		}
	}
}
