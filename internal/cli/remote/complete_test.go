package remote

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
)

func TestCompletionTimeout(t *testing.T) {
	for typed, want := range map[string]time.Duration{
		"":                time.Second,
		"--timeout=1m":    time.Minute,
		"--timeout 200ms": 200 * time.Millisecond,
	} {
		cmd := &cobra.Command{}
		brokers := Brokers{Env: &command.Env{}}
		brokers.Add(cmd)
		if err := cmd.ParseFlags(strings.Fields(typed)); err != nil {
			t.Fatal(err)
		}
		if got := CompletionTimeout(cmd); got != want {
			t.Errorf("after %q, completion waits %v, want %v", typed, got, want)
		}
	}
}
