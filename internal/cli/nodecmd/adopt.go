package nodecmd

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/broker"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
)

// adoptedTopic is one element of topic adopt -o json.
type adoptedTopic struct {
	Name       string            `json:"name"`
	ID         string            `json:"id"`
	Partitions int               `json:"partitions"`
	Configs    map[string]string `json:"configs"`
}

// NewAdoptCommand returns the command moldau topic adopt.
func NewAdoptCommand(env *command.Env, rt Runtime) *cobra.Command {
	var cfgFlags configFlags
	var output command.OutputFlag
	var logs command.LogFlags
	cmd := &cobra.Command{
		Use:   "adopt DIR",
		Short: "Register partitions that were copied from a stopped Kafka broker",
		Long: `Register the partition directories (TOPIC-0, TOPIC-1, ...) that were copied to DIR from a stopped Apache
Kafka broker, with the topic id in their partition.metadata. DIR is a data directory of the broker that
--config describes or, without --config, the --data directory of moldau dev. The broker must be stopped.

Partition directories do not contain topic configs. Until you restore those, adopted topics retain
all records, and __consumer_offsets and __transaction_state are compacted.

If transactions were in progress, copy every partition of __transaction_state as well, so that each ends
as Kafka decided. Without them, all open transactions are aborted, even those that Kafka was committing.`,
		Example: `  cp -r /kafka-logs/orders-* /data && moldau topic adopt /data --config server.properties`,
		Args:    command.Args(1, 1, "one directory"),
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			logger, _, err := logs.Logger(env)
			if err != nil {
				return err
			}
			dir, err := filepath.Abs(args[0])
			if err != nil {
				return err
			}
			node, given := env, []settings.Entry(nil)
			if cfgFlags.file == "" && !cfgFlags.kafkaEnv {
				node, given = withoutPlacement(env), new(devFlags).singleSettings(dir)
			}
			cfg, err := cfgFlags.load(node, given)
			if err != nil {
				return err
			}
			adopted, err := rt.AdoptTopics(cmd.Context(), cfg, logger, dir)
			if err != nil {
				err = fmt.Errorf("adopting the topics in %s: %w", dir, err)
			}
			if err == nil || len(adopted) > 0 { // those before the one that failed
				err = errors.Join(err, printAdopted(env, adopted, &output))
			}
			return err
		}),
	}
	cfgFlags.add(cmd)
	output.Add(cmd, "table", "json")
	logs.Add(cmd, "warn")
	return cmd
}

func printAdopted(env *command.Env, adopted []broker.Adopted, output *command.OutputFlag) error {
	list := []adoptedTopic{}
	for _, a := range adopted {
		list = append(list, adoptedTopic{a.Topic, a.ID.String(), a.Partitions, a.Configs})
	}
	if output.JSON() {
		return display.PrintJSON(env.Stdout, list)
	}
	tab := display.NewTable(env.Stdout, "NAME", "ID", "PARTITIONS", "CONFIGS")
	for _, a := range list {
		var configs []string
		for _, name := range slices.Sorted(maps.Keys(a.Configs)) {
			configs = append(configs, name+"="+a.Configs[name])
		}
		tab.Row(a.Name, a.ID, a.Partitions, strings.Join(configs, ","))
	}
	if err := tab.Flush(); err != nil {
		return err
	}
	_, err := fmt.Fprint(env.Stdout, adoptedAdvice)
	return err
}

const adoptedAdvice = `
Partition directories do not contain topic configs, so the configs above apply. To restore the originals,
run moldau config get topic NAME on the old cluster and moldau config set topic NAME on this one.
`
