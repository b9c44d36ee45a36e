package securitycmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

// NewQuotaCommand returns the command moldau quota.
func NewQuotaCommand(env *command.Env) *cobra.Command {
	return command.Group("quota", "Limit the traffic of users, clients and addresses", quotaList(env), quotaSet(env), quotaRemove(env))
}

// entityKinds are the parts of a quota's entity, with the flags that kafka-configs has for them.
var entityKinds = [...]struct{ flag, kind, noun string }{{"user", "user", "user"}, {"client", "client-id", "client id"}, {"ip", "ip", "IP address"}}

// quotaFlags holds the flags of all quota commands.
type quotaFlags struct {
	client   remote.Brokers
	output   command.OutputFlag
	names    [len(entityKinds)]string
	defaults [len(entityKinds)]bool
}

func (f *quotaFlags) add(cmd *cobra.Command) {
	f.client.Add(cmd)
	f.output.Add(cmd, "table", "json")
	for i, k := range entityKinds {
		cmd.Flags().StringVar(&f.names[i], k.flag, "", "the quota of this "+k.noun)
		cmd.Flags().BoolVar(&f.defaults[i], k.flag+"-defaults", false, "the quota of each "+k.noun+" that has none of its own")
		cmd.MarkFlagsMutuallyExclusive(k.flag, k.flag+"-defaults")
	}
	_ = cmd.RegisterFlagCompletionFunc("user", completeUsers(&f.client))
}

func (f *quotaFlags) entity(cmd *cobra.Command, required bool) (admin.QuotaEntity, error) {
	entity := admin.QuotaEntity{}
	for i, k := range entityKinds {
		switch {
		case f.defaults[i]:
			entity[k.kind] = nil
		case f.names[i] != "":
			entity[k.kind] = &f.names[i]
		case cmd.Flags().Changed(k.flag):
			return nil, command.Usagef("--%s is empty; give a name, or --%[1]s-defaults", k.flag)
		}
	}
	ip, byIP := entity["ip"]
	if ip != nil && cmd.Name() == "set" {
		if _, err := netip.ParseAddr(*ip); err != nil {
			return nil, command.Usagef("--ip %s: it must be one IP address", *ip)
		}
	}
	if byIP && len(entity) > 1 {
		return nil, command.Usagef("the quota of an address cannot also name a user or a client")
	} else if required && len(entity) == 0 {
		return nil, command.Usagef("whose quota? Give --user, --client or --ip, or --user-defaults, --client-defaults or --ip-defaults")
	}
	return entity, nil
}

// show runs do with a client, and prints the quotas that it returns under a header for their values.
func (f *quotaFlags) show(ctx context.Context, header string, do func(context.Context, *kgo.Client) ([]admin.Quota, error)) error {
	return f.client.WithClient(ctx, func(ctx context.Context, client *kgo.Client) error {
		quotas, err := do(ctx, client)
		if err != nil {
			return err
		} else if f.output.JSON() {
			return display.PrintJSON(f.client.Env.Stdout, quotas)
		}
		tab := display.NewTable(f.client.Env.Stdout, "ENTITY", "QUOTA", header)
		for _, q := range quotas {
			for _, key := range slices.Sorted(maps.Keys(q.Limits)) {
				name, value := limitText(key, q.Limits[key])
				tab.Row(q.Entity, name, value)
			}
		}
		return tab.Flush()
	})
}

func quotaList(env *command.Env) *cobra.Command {
	flags := quotaFlags{client: remote.Brokers{Env: env}}
	cmd := &cobra.Command{
		Use:     "ls",
		Aliases: []string{"list"},
		Short:   "List all quotas, or those that name a user, client or address",
		Args:    command.Args(0, 0, "no arguments"),
		RunE: command.Run(func(cmd *cobra.Command, _ []string) error {
			entity, err := flags.entity(cmd, false)
			if err != nil {
				return err
			}
			return flags.show(cmd.Context(), "LIMIT", func(ctx context.Context, client *kgo.Client) ([]admin.Quota, error) {
				return admin.ListQuotas(ctx, client, entity)
			})
		}),
	}
	flags.add(cmd)
	return cmd
}

func quotaSet(env *command.Env) *cobra.Command {
	flags := quotaFlags{client: remote.Brokers{Env: env}}
	cmd := &cobra.Command{
		Use:   "set QUOTA=LIMIT...",
		Short: "Set quotas",
		Long: `Set quotas, which each broker applies by itself. Kafka's names, such as producer_byte_rate, work too.

  produce=10MB      bytes written per second: kB, MB, GB, KiB, MiB or GiB
  fetch=50MiB       bytes read per second
  request-time=50%  time spent on requests, where 100% is one thread
  mutations=10      partitions created or deleted per second
  connections=100   new connections per second, only with --ip or --ip-defaults`,
		Example: "  moldau quota set --user shop produce=10MB fetch=50MB\n  moldau quota set --ip-defaults connections=100",
		Args:    command.Args(1, -1, "at least one QUOTA=LIMIT"),
		RunE: command.Run(func(cmd *cobra.Command, args []string) (err error) {
			var q admin.Quota
			if q.Entity, err = flags.entity(cmd, true); err != nil {
				return err
			}
			if q.Limits, err = parseLimits(args, q.Entity); err != nil {
				return err
			}
			return flags.show(cmd.Context(), "LIMIT", func(ctx context.Context, client *kgo.Client) ([]admin.Quota, error) {
				return []admin.Quota{q}, admin.SetQuota(ctx, client, q)
			})
		}),
		ValidArgsFunction: cobra.FixedCompletions(quotaNames("="), cobra.ShellCompDirectiveNoFileComp|cobra.ShellCompDirectiveNoSpace),
	}
	flags.add(cmd)
	return cmd
}

func quotaRemove(env *command.Env) *cobra.Command {
	flags := quotaFlags{client: remote.Brokers{Env: env}}
	cmd := &cobra.Command{
		Use:     "rm [QUOTA...]",
		Aliases: []string{"delete"},
		Short:   "Remove some or all quotas of a user, client or address",
		Example: "  moldau quota rm --user shop produce\n  moldau quota rm --ip-defaults",
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			entity, err := flags.entity(cmd, true)
			if err != nil {
				return err
			}
			var keys []string
			for _, name := range args {
				kind, err := findQuotaKind(name)
				if err != nil {
					return err
				}
				keys = append(keys, kind.key)
			}
			return flags.show(cmd.Context(), "REMOVED", func(ctx context.Context, client *kgo.Client) ([]admin.Quota, error) {
				removed, err := admin.RemoveQuota(ctx, client, entity, keys)
				return []admin.Quota{removed}, err
			})
		}),
		ValidArgsFunction: cobra.FixedCompletions(quotaNames(""), cobra.ShellCompDirectiveNoFileComp),
	}
	flags.add(cmd)
	cmd.Args = func(cmd *cobra.Command, _ []string) error {
		_, err := flags.entity(cmd, true)
		return err
	}
	return env.AskFirst(cmd, func(quotas []string) string {
		entity, _ := flags.entity(cmd, true) // Args has checked it
		return fmt.Sprintf("Remove the quotas of %v (%s)?", entity, cmp.Or(strings.Join(quotas, ", "), "all"))
	})
}
