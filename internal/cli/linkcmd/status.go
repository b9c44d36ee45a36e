package linkcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// statusResult is -o json of link status, and of the commands that change a link and then show it.
type statusResult struct {
	*linkapi.Status
	Notes []string `json:"notes,omitempty"`
}

func linkStatus(env *command.Env) *cobra.Command {
	v := newInvocation(env, linkapi.OpStatus)
	cmd := &cobra.Command{
		Use:   "status NAME",
		Short: "Show a link's lag, and what does not follow",
		Long: `Show a link's topics with their lag, and the cause for each topic, group, ACL and schema that does not follow.

LAG counts offsets as of the last contact with the source. BEHIND is the time since the copy last had all that the
source had, and grows while the source is unreachable.`,
		Example: "  moldau link status move\n  moldau link status move --topics orders --partitions",
	}
	v.addTopicsFlag(cmd)
	cmd.Flags().BoolVar(&v.request.Partitions, "partitions", false, "show each partition")
	return v.bind(cmd, func(ctx context.Context) error { return v.showStatus(ctx, "reading the link") })
}

// showStatus sends a request whose outcome is the link's status.
func (v *invocation) showStatus(ctx context.Context, doing string) error {
	outcome, err := v.send(ctx, v.request, doing)
	if len(outcome.Links) == 0 {
		return err
	}
	s := &outcome.Links[0]
	return errors.Join(err, v.print(statusResult{Status: s, Notes: outcome.Notes}, outcome.Notes, func(w io.Writer) { printStatus(w, s) }))
}

func printStatus(w io.Writer, s *linkapi.Status) {
	printDefinition(w, s)
	if len(s.Topics) > 0 {
		printTopics(w, s.Topics)
		printPartitions(w, s.Topics)
	}
	var problems, notes, skipped, loops causes
	for _, t := range s.Topics {
		problems.add(t.Name, t.Problem)
		for _, p := range t.Partitions {
			if p.Problem != t.Problem {
				problems.add(fmt.Sprintf("%s-%d", t.Name, p.Partition), p.Problem)
			}
		}
		for _, note := range t.Notes {
			notes.add(t.Name, note)
		}
	}
	for _, t := range s.Skipped {
		if t.Loop {
			loops.add(t.SourceName, t.Cause)
		} else {
			skipped.add(t.SourceName, t.Cause)
		}
	}
	notes.print(w, "Notes on topics")
	loops.print(w, "Topics that are not copied back")
	printHeld(w, "Groups", s.Groups)
	printHeld(w, "ACLs", s.ACLs)
	printHeld(w, "Subjects", s.Schemas)
	skipped.print(w, "Topics that are NOT copied")
	problems.print(w, "Problems")
}

func printDefinition(w io.Writer, s *linkapi.Status) {
	printField(w, "Link", s.Name)
	printField(w, "State", string(s.State))
	printField(w, "Problem", s.Problem)
	printField(w, "Source", fmt.Sprintf("%s (cluster %s, %s)", strings.Join(s.Spec.Source, ","), s.SourceCluster, s.Security))
	printField(w, "Topics", filterText(s.Spec.Topics))
	printField(w, "Prefix", s.Spec.Prefix)
	if s.Spec.SourcePrefix != "" {
		printField(w, "Unprefix", s.Spec.SourcePrefix)
	}
	configs := filterText(s.Spec.Configs)
	for _, name := range slices.Sorted(maps.Keys(s.Spec.TopicConfigs)) {
		configs += fmt.Sprintf("; %s=%s", name, s.Spec.TopicConfigs[name])
	}
	printField(w, "Configs", configs)
	if s.Spec.OwnRetention {
		printField(w, "Retention", "each topic's own")
	}
	printField(w, "Groups", followingText(s.Spec.Groups, s.Groups))
	printField(w, "ACLs", followingText(s.Spec.ACLs, s.ACLs))
	if s.Spec.SourceRegistry != "" {
		printField(w, "Registries", s.Spec.SourceRegistry+" to "+s.Spec.TargetRegistry)
		printField(w, "Subjects", followingText(s.Spec.Subjects, s.Schemas))
	}
	if s.Spec.BytesPerSecond > 0 {
		printField(w, "Throttle", prose.Bytes(s.Spec.BytesPerSecond)+"/s")
	}
	switch {
	case s.State == linkapi.LinkEnded || len(s.Topics) == 0:
	case s.LagRecords < 0:
		printField(w, "Lag", "unknown")
	case s.LagMs < 0:
		printField(w, "Lag", prose.Count(int(s.LagRecords), "record"))
	default:
		printField(w, "Lag", prose.Count(int(s.LagRecords), "record")+", "+millisText(s.LagMs))
	}
}

func followingText(filter linkapi.Filter, f *linkapi.Following) string {
	text := filterText(filter)
	switch {
	case f == nil:
		return text
	case f.Problem != "":
		return fmt.Sprintf("%s; NOT up to date (last: %s): %s", text, timeText(f.Time), f.Problem)
	case f.Time.IsZero():
		return text + "; not copied yet"
	}
	return fmt.Sprintf("%s; %d copied as of %s", text, f.Count, timeText(f.Time))
}

func printHeld(w io.Writer, what string, f *linkapi.Following) {
	if f == nil {
		return
	}
	var expected, held causes
	for _, h := range f.Held {
		if h.Expected {
			expected.add(h.Name, h.Cause)
		} else {
			held.add(h.Name, h.Cause)
		}
	}
	expected.print(w, what+" that are left alone")
	held.print(w, what+" that do NOT follow")
}

func printTopics(w io.Writer, topics []linkapi.TopicStatus) {
	table := display.NewTable(w, "TOPIC", "PARTITIONS", "STATE", "LAG", "BEHIND")
	for _, t := range topics {
		if t.State == linkapi.Promoted || t.State == linkapi.FailedOver {
			t.Lag = linkapi.Lag{LagRecords: -1, LagMs: -1}
		}
		table.Row(t.Name, t.PartitionCount, t.State, numberText(t.LagRecords), millisText(t.LagMs))
	}
	printTable(w, table)
}

func printPartitions(w io.Writer, topics []linkapi.TopicStatus) {
	if !slices.ContainsFunc(topics, func(t linkapi.TopicStatus) bool { return len(t.Partitions) > 0 }) {
		return
	}
	table := display.NewTable(w, "TOPIC", "PARTITION", "END", "SOURCE END", "LAG", "BEHIND")
	for _, t := range topics {
		for _, p := range t.Partitions {
			table.Row(t.Name, p.Partition, numberText(p.End), numberText(p.SourceEnd), numberText(p.LagRecords), millisText(p.LagMs))
		}
	}
	printTable(w, table)
}
