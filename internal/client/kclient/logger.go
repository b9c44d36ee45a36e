package kclient

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// repeatInterval is how often a client logs one message. While a broker is down, each client warns
// of that many times a second.
const repeatInterval = 10 * time.Second

// Logger returns the option that sends a client's warnings and errors to logger.
func Logger(logger *slog.Logger) kgo.Opt { return kgo.WithLogger(newClientLogger(logger)) }

type clientLogger struct {
	logger *slog.Logger

	mu       sync.Mutex
	loggedAt map[string]time.Time // by message, of which the client has a fixed set
}

func newClientLogger(logger *slog.Logger) *clientLogger {
	return &clientLogger{logger: logger, loggedAt: map[string]time.Time{}}
}

func (*clientLogger) Level() kgo.LogLevel { return kgo.LogLevelWarn }

// Log logs errors as warnings too: the client recovers from them, or returns them to its user.
func (l *clientLogger) Log(_ kgo.LogLevel, message string, attrs ...any) {
	for _, attr := range attrs {
		if attr == context.Canceled || attr == kgo.ErrClientClosed {
			return
		}
	}
	if l.due(message) {
		l.logger.Warn(message, attrs...)
	}
}

func (l *clientLogger) due(message string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.loggedAt[message]) < repeatInterval {
		return false
	}
	l.loggedAt[message] = time.Now()
	return true
}
