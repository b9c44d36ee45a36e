package diagnostics

import (
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/base/redact"
)

func keptOf(t *testing.T, write func(*slog.Logger)) string {
	t.Helper()
	var l Log
	write(l.Tee(slog.New(slog.NewTextHandler(io.Discard, nil))))
	var out strings.Builder
	if err := l.write(t.Context(), &out, redact.NewSecrets([]string{"known-canary"})); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestFloodIsBoundedAndKeepsOtherLevels(t *testing.T) {
	kept := keptOf(t, func(l *slog.Logger) {
		l.Error("the cause")
		for i := range 3000 {
			l.Warn(strings.Repeat("-", 1000), "n", i)
		}
	})
	lines := strings.SplitN(kept, "\n", 3)
	if !strings.Contains(lines[0], "the cause") || !strings.Contains(lines[1], "no longer in memory") {
		t.Errorf("it begins with %q", lines[:2])
	}
	if len(kept) > ringBytesMax || !strings.HasSuffix(kept, `"n":2999}`+"\n") {
		t.Errorf("%d bytes end with %s", len(kept), kept[len(kept)-20:])
	}
}

func TestOnlyListedAttributesAreKept(t *testing.T) {
	kept := keptOf(t, func(l *slog.Logger) {
		l = l.With("topic", "orders", "unlisted", "canary")
		l.Info("plain", "value", []byte("canary"), slog.Group("g", "x", "canary"), "offset", 7)
		l.Info("with known-canary", "err", errors.New(`key "canary" of known-canary`), "url", "https://h/canary")
		l.Info(strings.Repeat(" ", textBytesMax-len("http://me:canary")) + "http://me:canary@h")
	})
	if strings.Contains(kept, "canary") || strings.Contains(kept, "99 97") || !strings.Contains(kept, `"topic":"orders"`) || !strings.Contains(kept, `"offset":7`) {
		t.Error(kept)
	}
}
