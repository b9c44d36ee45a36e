package command

import (
	"log/slog"
	"strings"

	"github.com/spf13/cobra"
)

// LogFlags configures the log of a server that runs in this process. The log goes to standard
// error.
type LogFlags struct{ Format, Level string }

// Add adds --log-format and --log-level to cmd, with the given default level.
func (f *LogFlags) Add(cmd *cobra.Command, level string) {
	cmd.Flags().StringVar(&f.Format, "log-format", "text", "format of the log on standard error: text or json")
	cmd.Flags().StringVar(&f.Level, "log-level", level, "minimum log level: debug, info, warn or error")
	_ = cmd.RegisterFlagCompletionFunc("log-format", cobra.FixedCompletions([]string{"text", "json"}, cobra.ShellCompDirectiveNoFileComp))
	_ = cmd.RegisterFlagCompletionFunc("log-level", cobra.FixedCompletions([]string{"debug", "info", "warn", "error"}, cobra.ShellCompDirectiveNoFileComp))
}

// Logger returns a logger, and the variable that controls its minimum level.
func (f *LogFlags) Logger(env *Env) (*slog.Logger, *slog.LevelVar, error) {
	level := new(slog.LevelVar)
	if strings.ContainsAny(f.Level, "+-") || level.UnmarshalText([]byte(f.Level)) != nil {
		return nil, nil, Usagef("--log-level %s: it must be debug, info, warn or error", f.Level)
	}
	options := &slog.HandlerOptions{Level: level}
	switch f.Format {
	case "text":
		return slog.New(slog.NewTextHandler(env.Stderr, options)), level, nil
	case "json":
		return slog.New(slog.NewJSONHandler(env.Stderr, options)), level, nil
	}
	return nil, nil, Usagef("--log-format %s: it must be text or json", f.Format)
}
