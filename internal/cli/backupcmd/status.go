package backupcmd

import (
	"fmt"
	"io"
	"math"
	"time"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/backupapi"
)

// statusResult is backup status -o json.
type statusResult struct {
	Sound bool `json:"sound"`
	*backupapi.Status
	Problems []admin.Problem `json:"problems"`
	Warnings []admin.Problem `json:"warnings"`
}

func backupStatus(env *command.Env) *cobra.Command {
	brokers, output := remote.Brokers{Env: env}, command.OutputFlag{}
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the age of the last restore point, and what the backup leaves out",
		Long: `Show the age of the last restore point, and what the backup leaves out. The exit status is 1 if the cluster
is not backed up, has no point yet, or the backup fails or is overdue. Warnings do not change it.`,
		Args: command.Args(0, 0, "no arguments"),
		RunE: command.Run(func(cmd *cobra.Command, _ []string) error {
			outcome, err := send(cmd.Context(), &brokers, backupapi.Command{Op: backupapi.OpStatus}, "reading the state of the backup")
			if err != nil {
				return err
			}
			result := judgeStatus(outcome.Status)
			if output.JSON() {
				err = display.PrintJSON(env.Stdout, result)
			} else {
				printStatus(env.Stdout, result)
			}
			if err == nil && !result.Sound {
				return command.ErrSilent
			}
			return err
		}),
	}
	brokers.Add(cmd)
	output.Add(cmd, "text", "json")
	return cmd
}

// judgeStatus adds what doctor does not count as a problem, but leaves nothing recent to restore.
func judgeStatus(s *backupapi.Status) statusResult {
	problems, warnings := admin.BackupFindings(s)
	switch {
	case !s.Enabled:
		problems = append(problems, admin.Problem{
			What: "the cluster is not backed up",
			Do:   "set backup.enable=true and remote.storage.url on every broker, and restart them (docs/operate/backup.md)",
		})
	case s.Latest == nil && len(problems) == 0:
		problems = append(problems, admin.Problem{What: "there is no restore point yet", Do: "wait for the first one with moldau backup now"})
	}
	return statusResult{
		Sound:    len(problems) == 0,
		Status:   s,
		Problems: append([]admin.Problem{}, problems...),
		Warnings: append([]admin.Problem{}, warnings...),
	}
}

func printStatus(w io.Writer, r statusResult) {
	line := func(label, text string) {
		if text != "" {
			fmt.Fprintf(w, "%-14s%s\n", label+":", display.SafeText(text))
		}
	}
	switch {
	case !r.Enabled:
		line("Backup", "off")
	case r.Sound:
		line("Backup", "sound")
	default:
		line("Backup", "NOT sound")
	}
	line("Bucket", r.URL)
	if r.Latest != nil {
		line("Newest point", fmt.Sprintf("%s, %s ago", pointText(*r.Latest), millisText(r.AgeMs)))
	}
	if r.Oldest != nil {
		line("Oldest point", pointText(*r.Oldest))
	}
	if r.Enabled {
		line("Schedule", fmt.Sprintf("every %s, kept for %s", millisText(r.IntervalMs), millisText(r.RetentionMs)))
	}
	line("Key", r.KeyID)
	if r.PendingBytes > 0 {
		line("Uploading", prose.Bytes(r.PendingBytes))
	}
	line("Left out", prose.FirstNames(omittedTexts(r.Omitted)))
	line("Deleted", prose.FirstNames(r.Deleted))
	line("Being purged", prose.FirstNames(r.Purging))
	display.PrintProblems(w, "", r.Problems)
	display.PrintProblems(w, "Warning: ", r.Warnings)
}

func millisText(ms int64) string {
	return prose.Duration(time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond)
}
