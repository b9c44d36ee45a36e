package cli

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// kafkaFlagNames maps the names that Kafka's tools have for a flag to ours.
var kafkaFlagNames = map[string]string{
	"bootstrap-server":   "brokers",
	"bootstrap-servers":  "brokers",
	"replication-factor": "replicas",
}

// kafkaCommandNames maps the names that other Kafka tools have for a command to ours.
var kafkaCommandNames = map[string]string{
	"consume":  "cat TOPIC",
	"consumer": "cat TOPIC",
	"produce":  "put TOPIC",
	"producer": "put TOPIC",
}

// kafkaFlagAdvice explains, by command, the flags of Kafka's console tools that are more than another name.
var kafkaFlagAdvice = map[string]string{
	"moldau cat --from-beginning": "moldau cat TOPIC reads from the beginning by default, and --from sets another start",
	"moldau cat --max-messages":   "use --count",
	"moldau cat --topic":          "the topic is an argument: moldau cat TOPIC",
	"moldau put --topic":          "the topic is an argument: moldau put TOPIC",
}

func normalizeFlag(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	return pflag.NormalizedName(cmp.Or(kafkaFlagNames[name], name))
}

// explainFlagError adds the next step to an error of parsing the flags of cmd.
func explainFlagError(cmd *cobra.Command, err error) error {
	if cmd.HasSubCommands() { // the flag probably belongs to a subcommand that does not exist
		if err := noSuchCommand(cmd, cmd.Flags().Args()); err != nil {
			return err
		}
	}
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok && unknown.GetSpecifiedShortnames() == "" {
		if advice := kafkaFlagAdvice[cmd.CommandPath()+" --"+unknown.GetSpecifiedName()]; advice != "" {
			return advisedf("%v; %s", err, advice)
		}
		if near := nearFlag(cmd, unknown.GetSpecifiedName()); near != "" {
			return advisedf("%v; did you mean --%s?", err, near)
		}
	}
	return advisedf("%v; %s --help lists the flags", err, cmd.CommandPath())
}

// nearFlag returns a flag of cmd whose name is close to name, or "". cobra has such a search only for
// commands, so the flags stand in as commands.
func nearFlag(cmd *cobra.Command, name string) string {
	const minLength = 4 // two edits turn a shorter name into almost any
	flags := &cobra.Command{SuggestionsMinimumDistance: 2}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		flags.AddCommand(&cobra.Command{Use: f.Name, Run: func(*cobra.Command, []string) {}})
	})
	if near := flags.SuggestionsFor(name); len(near) > 0 && len(name) >= minLength {
		return near[0]
	}
	return ""
}

// advisedf returns a usage error that names the next step itself, so that it stays one line.
func advisedf(format string, args ...any) error {
	return &usageError{text: fmt.Sprintf(format, args...), advised: true}
}

// completeChoices offers fixed values for a flag.
func completeChoices(cmd *cobra.Command, flag string, values ...string) {
	_ = cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
}

// firstArgument completes only the first argument of a command.
func firstArgument(complete cobra.CompletionFunc) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return complete(cmd, args, typed)
	}
}
