package linkcmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

func linkPause(env *command.Env) *cobra.Command {
	v := newInvocation(env, linkapi.OpPause)
	cmd := &cobra.Command{
		Use:   "pause NAME",
		Short: "Stop copying for a while",
		Long: `Pause a whole link, or with --topics only the copying of those. The topics stay read-only. A topic can go on only
while the source still has the records that follow its end.`,
		Example: "  moldau link pause move\n  moldau link pause move --topics 'clicks.*'",
	}
	v.addTopicsFlag(cmd)
	return v.bind(cmd, func(ctx context.Context) error { return v.showStatus(ctx, "pausing") })
}

func linkResume(env *command.Env) *cobra.Command {
	v := newInvocation(env, linkapi.OpResume)
	cmd := &cobra.Command{
		Use:   "resume NAME",
		Short: "Go on copying what is paused or has stopped",
		Long: `Resume a link or its topics. Stopped topics are tried again, and a promotion that was interrupted is taken back.
A topic that was promoted or failed over stays writable.`,
		Example: "  moldau link resume move\n  moldau link resume move --topics accounts --force",
	}
	v.addTopicsFlag(cmd)
	cmd.Flags().BoolVar(&v.request.Force, "force", false, "go on although the copy of a compacted topic may keep keys that the source has deleted")
	return v.bind(cmd, func(ctx context.Context) error { return v.showStatus(ctx, "resuming") })
}
