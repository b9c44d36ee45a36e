package handler

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// linkOperations has the audit log's names of the commands that change something.
var linkOperations = map[linkapi.Op]string{
	linkapi.OpCreate:   "create",
	linkapi.OpSet:      "alter",
	linkapi.OpRemove:   "delete",
	linkapi.OpPause:    "pause",
	linkapi.OpResume:   "resume",
	linkapi.OpPromote:  "promote",
	linkapi.OpFailover: "fail-over",
	linkapi.OpReverse:  "reverse",
}

// linkChanges lists a command that changes a link, for the audit log.
func linkChanges(req *kmsg.AlterReplicaLogDirsRequest, resp *kmsg.AlterReplicaLogDirsResponse, add func(change)) {
	cmd, _ := linkapi.CommandField.Get(&req.UnknownTags)
	outcome, _ := linkapi.OutcomeField.Get(&resp.UnknownTags)
	if cmd == nil || outcome == nil || linkOperations[cmd.Op] == "" {
		return
	}
	if cmd.DryRun && slices.Contains([]linkapi.Op{linkapi.OpCreate, linkapi.OpSet, linkapi.OpPromote, linkapi.OpFailover, linkapi.OpReverse}, cmd.Op) {
		return
	}
	var d details
	if len(cmd.Topics) > 0 {
		d.addf("only=%s", strings.Join(cmd.Topics, ","))
	}
	if cmd.Force {
		d.addf("force")
	}
	if c := cmd.Credentials; c != nil && !c.IsZero() {
		d.addf("credentials=[hidden]")
	}
	if cmd.Spec != nil && outcome.ErrorCode == 0 { // one that is rejected may have a password in an address
		d.addLinkSpec(cmd.Spec)
	}
	add(change{operation: linkOperations[cmd.Op], resource: fmt.Sprintf("link:%.120s", cmd.Name), detail: d.String(), code: outcome.ErrorCode})
}

func (d *details) addLinkSpec(s *linkapi.Spec) {
	addText := func(name, value string) {
		if value != "" {
			d.addf("%s=%s", name, value)
		}
	}
	addFilter := func(name string, f linkapi.Filter) {
		addText(name, strings.Join(f.Include, ","))
		addText("exclude_"+name, strings.Join(f.Exclude, ","))
	}
	addText("source", strings.Join(s.Source, ","))
	addText("prefix", s.Prefix)
	addFilter("topics", s.Topics)
	addFilter("configs", s.Configs)
	addFilter("groups", s.Groups)
	addFilter("acls", s.ACLs)
	if s.SourceRegistry != "" {
		addText("source_registry", s.SourceRegistry)
		addText("target_registry", s.TargetRegistry)
		addFilter("subjects", s.Subjects)
	}
	if s.BytesPerSecond > 0 {
		d.addf("bytes_per_second=%d", s.BytesPerSecond)
	}
	if s.OwnRetention {
		d.addf("own_retention")
	}
	for _, name := range slices.Sorted(maps.Keys(s.TopicConfigs)) {
		d.addConfig(name, "=", new(s.TopicConfigs[name]))
	}
}
