package cli

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/settings"
)

// adoptedTopic is one element of topic adopt -o json.
type adoptedTopic struct {
	Name       string            `json:"name"`
	ID         string            `json:"id"`
	Partitions int               `json:"partitions"`
	Configs    map[string]string `json:"configs"`
}

func (p *Program) topicAdopt() *cobra.Command {
	var cfgFlags configFlags
	var output outputFlag
	var logs logFlags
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
		Args:    names(1, 1, "one directory"),
		RunE: run(func(cmd *cobra.Command, args []string) error {
			logger, _, err := logs.logger(p)
			if err != nil {
				return err
			}
			dir, err := filepath.Abs(args[0])
			if err != nil {
				return err
			}
			node, given := p, []settings.Entry(nil)
			if cfgFlags.file == "" && !cfgFlags.kafkaEnv {
				node, given = p.apart(), new(devFlags).singleSettings(dir)
			}
			cfg, err := cfgFlags.load(node, given)
			if err != nil {
				return err
			}
			adopted, err := p.AdoptTopics(cmd.Context(), cfg, logger, dir)
			if err != nil {
				err = fmt.Errorf("adopting the topics in %s: %w", dir, err)
			}
			if err == nil || len(adopted) > 0 { // those before the one that failed
				err = errors.Join(err, p.printAdopted(adopted, &output))
			}
			return err
		}),
	}
	cfgFlags.add(cmd)
	output.add(cmd, "table", "json")
	logs.add(cmd, "warn")
	return cmd
}

func (p *Program) printAdopted(adopted []Adopted, output *outputFlag) error {
	list := []adoptedTopic{}
	for _, a := range adopted {
		list = append(list, adoptedTopic{a.Topic, a.ID.String(), a.Partitions, a.Configs})
	}
	if output.json() {
		return printJSON(p.Stdout, list)
	}
	tab := newTable(p.Stdout, "NAME", "ID", "PARTITIONS", "CONFIGS")
	for _, a := range list {
		var configs []string
		for _, name := range slices.Sorted(maps.Keys(a.Configs)) {
			configs = append(configs, name+"="+a.Configs[name])
		}
		tab.row(a.Name, a.ID, a.Partitions, strings.Join(configs, ","))
	}
	if err := tab.flush(); err != nil {
		return err
	}
	_, err := fmt.Fprint(p.Stdout, adoptedAdvice)
	return err
}

const adoptedAdvice = `
Partition directories do not contain topic configs, so the configs above apply. To restore the originals,
run moldau config get topic NAME on the old cluster and moldau config set topic NAME on this one.
`
