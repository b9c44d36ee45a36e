package command

import (
	"cmp"
	"errors"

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

// NormalizeFlag maps the flag names of Kafka's tools to ours.
func NormalizeFlag(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	return pflag.NormalizedName(cmp.Or(kafkaFlagNames[name], name))
}

// ExplainFlagError adds the next step to an error of parsing the flags of cmd.
func ExplainFlagError(cmd *cobra.Command, err error) error {
	if cmd.HasSubCommands() { // the flag probably belongs to a subcommand that does not exist
		if err := NoSuchCommand(cmd, cmd.Flags().Args()); err != nil {
			return err
		}
	}
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok && unknown.GetSpecifiedShortnames() == "" {
		if advice := kafkaFlagAdvice[cmd.CommandPath()+" --"+unknown.GetSpecifiedName()]; advice != "" {
			return Advisedf("%v; %s", err, advice)
		}
		if near := nearFlag(cmd, unknown.GetSpecifiedName()); near != "" {
			return Advisedf("%v; did you mean --%s?", err, near)
		}
	}
	return Advisedf("%v; %s --help lists the flags", err, cmd.CommandPath())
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

// CompleteChoices offers fixed values as the completions of a flag.
func CompleteChoices(cmd *cobra.Command, flag string, values ...string) {
	_ = cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
}

// FirstArgument restricts complete to the first argument of a command.
func FirstArgument(complete cobra.CompletionFunc) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return complete(cmd, args, typed)
	}
}
