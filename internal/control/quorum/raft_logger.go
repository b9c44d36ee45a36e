package quorum

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// raftLogger forwards the library's log messages, with node.id in place of Raft ids. Its info
// messages become debug messages. Its fatal and panic messages report broken invariants: they
// panic, and Core.Step turns that into an error.
type raftLogger struct {
	logger *slog.Logger
	nodeOf func(raftID uint64) ids.NodeID
}

func (l raftLogger) Debug(v ...any)              { l.logger.Debug(fmt.Sprint(v...)) }
func (l raftLogger) Debugf(f string, v ...any)   { l.logf(slog.LevelDebug, f, v) }
func (l raftLogger) Info(v ...any)               { l.logger.Debug(fmt.Sprint(v...)) }
func (l raftLogger) Infof(f string, v ...any)    { l.logf(slog.LevelDebug, f, v) }
func (l raftLogger) Warning(v ...any)            { l.logger.Warn(fmt.Sprint(v...)) }
func (l raftLogger) Warningf(f string, v ...any) { l.logf(slog.LevelWarn, f, v) }
func (l raftLogger) Error(v ...any)              { l.logger.Error(fmt.Sprint(v...)) }
func (l raftLogger) Errorf(f string, v ...any)   { l.logf(slog.LevelError, f, v) }
func (l raftLogger) Fatal(v ...any)              { panic(raftPanic(fmt.Sprint(v...))) }
func (l raftLogger) Fatalf(f string, v ...any)   { panic(raftPanic(l.format(f, v))) }
func (l raftLogger) Panic(v ...any)              { panic(raftPanic(fmt.Sprint(v...))) }
func (l raftLogger) Panicf(f string, v ...any)   { panic(raftPanic(l.format(f, v))) }

func (l raftLogger) logf(level slog.Level, format string, args []any) {
	if ctx := context.Background(); l.logger.Enabled(ctx, level) {
		l.logger.Log(ctx, level, l.format(format, args))
	}
}

var formatVerb = regexp.MustCompile(`%[^a-zA-Z%]*[a-zA-Z%]`)

// format is fmt.Sprintf, except for %x: the library uses that verb for Raft ids and nothing else.
func (l raftLogger) format(format string, args []any) string {
	args = slices.Clone(args)
	next := 0
	format = formatVerb.ReplaceAllStringFunc(format, func(verb string) string {
		if verb == "%%" || next == len(args) {
			return verb
		}
		if id, ok := args[next].(uint64); ok && verb == "%x" {
			args[next] = l.name(id)
			verb = "%s"
		}
		next++
		return verb
	})
	return fmt.Sprintf(format, args...)
}

// name returns how a message refers to the member with a Raft id.
func (l raftLogger) name(raftID uint64) string {
	if raftID == 0 {
		return "none"
	}
	if node := l.nodeOf(raftID); node != ids.NoNode {
		return fmt.Sprintf("node %d", node)
	}
	return "an unknown node"
}

// raftPanic is a broken invariant of the library.
type raftPanic string
