package topiccmd

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// describedLink says where a read-only topic is copied from.
type describedLink struct {
	Name          string `json:"name"`
	SourceCluster string `json:"source_cluster"`
	SourceName    string `json:"source_name"`
}

// describeLinks sets the Link of the topics that have one. The rest is worth showing without, so a failure is a warning.
func describeLinks(ctx context.Context, env *command.Env, client *kgo.Client, topics []describedTopic) {
	var names []string
	for _, t := range topics {
		names = append(names, t.Name)
	}
	linked, err := admin.LinkedTopics(ctx, client, names)
	if err != nil {
		env.Warn(err.Error())
	}
	for i := range topics {
		if l := linked[topics[i].Name]; l != nil {
			topics[i].Link = &describedLink{Name: l.Link, SourceCluster: l.SourceCluster, SourceName: l.SourceName}
		}
	}
}

func printLink(env *command.Env, l *describedLink) {
	if l != nil {
		text := fmt.Sprintf("Read-only: link %s copies it from topic %s of cluster %s; see moldau link status %[1]s.", l.Name, l.SourceName, l.SourceCluster)
		fmt.Fprintf(env.Stdout, "%s\n\n", display.SafeText(text))
	}
}

// linkedBeforeDeletion returns those of the topics that a link copies, as far as that can be learnt in half
// of the time. It must not keep them from being deleted.
func linkedBeforeDeletion(ctx context.Context, client *kgo.Client, topics []string) map[string]*linkapi.Lineage {
	ctx, cancel := admin.HalfTime(ctx)
	defer cancel()
	linked, _ := admin.LinkedTopics(ctx, client, topics)
	return linked
}

func warnOfNewCopies(env *command.Env, deleted []admin.DeletedTopic, linked map[string]*linkapi.Lineage) {
	for _, t := range deleted {
		if l := linked[t.Name]; l != nil && t.Err == nil {
			env.Warn(fmt.Sprintf("link %s will copy topic %q anew if it still selects it and the source has it; "+
				"to prevent that, run moldau link set %[1]s --exclude-topics before you delete the topic", l.Link, t.Name))
		}
	}
}
