package worker

import (
	"context"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"time"
)

// The names of loggers. Each connector has one below connectorLoggers, named after it.
const (
	rootLogger       = "root"
	workerLogger     = "worker"
	connectorLoggers = "connector"
)

// loggersMax bounds the names for which a level can be set.
const loggersMax = 10_000

// levels are Log4j's, which the REST API uses.
var levels = map[string]slog.Level{
	"ALL": slog.LevelDebug - 8, "TRACE": slog.LevelDebug - 4, "DEBUG": slog.LevelDebug, "INFO": slog.LevelInfo,
	"WARN": slog.LevelWarn, "ERROR": slog.LevelError, "FATAL": slog.LevelError + 4, "OFF": slog.LevelError + 8,
}

// A LoggerLevel is the level of a logger.
type LoggerLevel struct {
	Level        string `json:"level"`
	LastModified *int64 `json:"last_modified"` // in milliseconds since 1970
}

// Loggers holds the levels of a worker's loggers. A logger without a level of its own has that of
// the name before its last dot, and finally that of the root.
type Loggers struct {
	handler slog.Handler

	mu     sync.RWMutex
	levels map[string]LoggerLevel
}

func newLoggers(base *slog.Logger) *Loggers {
	root := "OFF"
	for _, name := range []string{"ERROR", "WARN", "INFO", "DEBUG"} {
		if base.Enabled(context.Background(), levels[name]) {
			root = name
		}
	}
	return &Loggers{handler: base.Handler(), levels: map[string]LoggerLevel{rootLogger: {Level: root}}}
}

// All returns the loggers that have a level of their own.
func (l *Loggers) All() map[string]LoggerLevel {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return maps.Clone(l.levels)
}

// Set sets the level of a logger and those below it, and returns their names.
func (l *Loggers) Set(name, level string) (affected []string, err error) {
	if err := CheckLevel(level); err != nil {
		return nil, err
	}
	if strings.EqualFold(name, rootLogger) {
		name = rootLogger
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, known := l.levels[name]; !known && len(l.levels) >= loggersMax {
		return nil, errorf(ErrInvalid, "levels are set for %d loggers, which is the limit; restart the worker to clear them", loggersMax)
	}
	set := LoggerLevel{strings.ToUpper(level), new(time.Now().UnixMilli())}
	l.levels[name] = set
	for other := range l.levels {
		if name == rootLogger || other == name || strings.HasPrefix(other, name+".") {
			l.levels[other], affected = set, append(affected, other)
		}
	}
	return affected, nil
}

// CheckLevel returns ErrNotFound, as Kafka does, unless level is the name of a level.
func CheckLevel(level string) error {
	if _, ok := levels[strings.ToUpper(level)]; !ok {
		return errorf(ErrNotFound, "%q is not a log level; use DEBUG, INFO, WARN, ERROR or OFF", level)
	}
	return nil
}

func (l *Loggers) level(name string) slog.Level {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for {
		if set, ok := l.levels[name]; ok {
			return levels[set.Level]
		}
		if i := strings.LastIndex(name, "."); i >= 0 {
			name = name[:i]
		} else {
			name = rootLogger
		}
	}
}

func (l *Loggers) get(name string) *slog.Logger { return slog.New(leveled{l.handler, l, name}) }

type leveled struct {
	slog.Handler
	loggers *Loggers
	name    string
}

func (h leveled) Enabled(_ context.Context, level slog.Level) bool {
	return level >= h.loggers.level(h.name)
}

func (h leveled) WithAttrs(attrs []slog.Attr) slog.Handler {
	return leveled{h.Handler.WithAttrs(attrs), h.loggers, h.name}
}

func (h leveled) WithGroup(name string) slog.Handler {
	return leveled{h.Handler.WithGroup(name), h.loggers, h.name}
}
