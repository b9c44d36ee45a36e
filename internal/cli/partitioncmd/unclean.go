package partitioncmd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

const uncleanHelp = `

--unclean is for partitions that have no leader because their in-sync replicas are lost for good. It shows what each
other replica has, and elects the one with the most. The records that it lacks are lost, even if an old replica
returns. It asks on a terminal; elsewhere it changes nothing without --yes. --all includes internal topics.`

var errLossNotAccepted = errors.New("nothing was changed; to elect these leaders and accept the loss, run the command again with --yes")

// uncleanElections is one run of partition leader --unclean.
type uncleanElections struct {
	*command.Env
	client *remote.Brokers
	output *command.OutputFlag
	yes    bool
}

func (u *uncleanElections) run(ctx context.Context, args []string) (err error) {
	selectors := make([]admin.TopicPartition, len(args))
	for i, arg := range args {
		if selectors[i], err = command.ParseSelector(arg); err != nil {
			return err
		}
	}
	client, err := u.client.Dial(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	planning, cancel := context.WithTimeout(ctx, u.client.Timeout)
	defer cancel()
	plan, err := admin.PlanUncleanElections(planning, client, client.SeedBrokers()[0], selectors)
	if err != nil {
		return err
	}
	if err = u.elect(ctx, client, plan); u.output.JSON() {
		return errors.Join(err, display.PrintJSON(u.Stdout, plan))
	}
	return err
}

func (u *uncleanElections) elect(ctx context.Context, client *kgo.Client, plan []admin.UncleanElection) error {
	if len(plan) == 0 {
		u.say("No election is needed: the partitions have leaders.\n")
		return nil
	}
	if err := u.preview(plan); err != nil {
		return err
	}
	if err := checkSetAside(plan); err != nil {
		return err
	}
	if !slices.ContainsFunc(plan, func(e admin.UncleanElection) bool { return e.Leader >= 0 }) {
		return errors.New("none of these replicas is up with its disk; start one, mount its disk, or replace its node by one with the same node.id and empty log.dirs")
	}
	if err := u.consent(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, u.client.Timeout+remote.ResponseGrace)
	defer cancel()
	err := admin.ElectUncleanly(ctx, client, plan, u.client.Timeout)
	u.report(plan)
	return err
}

// checkSetAside rejects a plan that gives up records which a broker still has.
func checkSetAside(plan []admin.UncleanElection) error {
	var found []string
	for _, e := range plan {
		for _, r := range e.PassesOver() {
			found = append(found, fmt.Sprintf("%s on broker %d", e.TopicPartition, r.Broker))
		}
	}
	if len(found) == 0 {
		return nil
	}
	return fmt.Errorf("nothing was changed, because set-aside replicas have records that the new leaders would lack: %s; "+
		"restore or discard them first (moldau partition aside ls), or name only other partitions", prose.FirstNames(found))
}

func hasDiskFault(e admin.UncleanElection) bool {
	return slices.ContainsFunc(e.Replicas, func(c admin.Candidate) bool { return c.Disk != "" })
}

func (u *uncleanElections) consent(ctx context.Context) error {
	switch {
	case u.yes:
		return nil
	case !u.Interactive():
		return errLossNotAccepted
	}
	return u.Confirm(ctx, "Elect these leaders and accept the loss?")
}

// say prints for people, which with -o json is on standard error.
func (u *uncleanElections) say(format string, args ...any) {
	out := u.Stdout
	if u.output.JSON() {
		out = u.Stderr
	}
	fmt.Fprintf(out, format, args...)
}

func (u *uncleanElections) preview(plan []admin.UncleanElection) error {
	if !u.output.JSON() {
		if err := u.printCandidates(plan); err != nil {
			return err
		}
	}
	u.say("\nRecords that a replica which is down has beyond the new leader's log end are lost for good. If that replica can return, start it instead.\n")
	if slices.ContainsFunc(plan, func(e admin.UncleanElection) bool { return e.UploadedEnd > 0 }) {
		u.say("Records in the bucket are not lost: a new leader that is behind it restarts at its end.\n")
	}
	if slices.ContainsFunc(plan, hasDiskFault) {
		u.say("A broker that is up on an empty, replaced or old disk may have more records on its former one. If that disk exists, stop the broker and mount it instead.\n")
	}
	for i, e := range plan {
		if consequence := e.Consequence(); consequence != "" && (i == 0 || plan[i-1].Topic != e.Topic) {
			u.say("%s: %s.\n", e.Topic, consequence)
		}
	}
	return nil
}

func (u *uncleanElections) printCandidates(plan []admin.UncleanElection) error {
	tab := display.NewTable(u.Stdout, "TOPIC", "PARTITION", "REPLICA", "STATE", "LOG END", "LAST EPOCH")
	for _, e := range plan {
		for _, c := range e.Replicas {
			state, epoch := c.State(), "-"
			if c.Broker == e.Leader {
				state += ", to elect"
			}
			if c.Epoch >= 0 {
				epoch = fmt.Sprint(c.Epoch)
			}
			tab.Row(e.Topic, e.Partition, c.Broker, state, display.NumberText(c.End), epoch)
		}
		if e.UploadedEnd > 0 {
			tab.Row(e.Topic, e.Partition, "-", "in the bucket", e.UploadedEnd, "-")
		}
		for _, r := range e.SetAside {
			end := "-"
			if r.EndOffset >= 0 {
				end = fmt.Sprint(int64(r.EndOffset))
			}
			tab.Row(e.Topic, e.Partition, r.Broker, "set aside", end, "-")
		}
	}
	return tab.Flush()
}

func (u *uncleanElections) report(plan []admin.UncleanElection) {
	elected := slices.DeleteFunc(slices.Clone(plan), func(e admin.UncleanElection) bool { return !e.Elected })
	if len(elected) == 0 {
		return
	}
	u.say("\n")
	for _, e := range elected {
		lost := "the records that it lacks are lost"
		if e.UploadedEnd > 0 {
			lost = "the records that both it and the bucket lack are lost"
		}
		if e.LostFrom != nil {
			lost = fmt.Sprintf("any records from offset %d on are lost", *e.LostFrom)
		}
		u.say("Broker %d leads %s; %s.\n", e.Leader, e.TopicPartition, lost)
	}
	u.say("Elected %s. New records reuse the lost offsets; moldau doctor names the groups that had read beyond them.\n", prose.Count(len(elected), "leader"))
}
