package groups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// namesShown is how many groups one finding names.
const namesShown = 10

// Check says which groups will not follow in the given topics.
func (f *Follower) Check(ctx context.Context, topics []pair.SourceTopic) (findings []linkapi.Finding) {
	c, err := f.takeCensus(ctx)
	if err := errors.Join(err, c.partial); err != nil {
		return []linkapi.Finding{{Blocks: true, Text: fmt.Sprintf("Groups cannot follow: %v.", err)}}
	}
	if !f.seesAllGroups(ctx) {
		findings = append(findings, linkapi.Finding{Text: "The link's user lacks the Describe right for the source cluster, so groups that it may not " +
			"describe are left out unnoticed. Grant Describe for the cluster and for the groups there."})
	}
	add := func(blocks bool, names []string, text string) {
		if len(names) > 0 {
			findings = append(findings, linkapi.Finding{Blocks: blocks, Text: fmt.Sprintf(text, enumerate(names))})
		}
	}
	readers, forbidden, failed := f.findReaders(ctx, c, topics)
	add(true, forbidden, "The link's user lacks the Describe right for these groups on the source: %s. Grant it there, or leave them out.")
	add(true, failed, "The source does not return the offsets of these groups: %s. Check again once their coordinators respond.")
	add(false, f.ofKind(c.source, shareType, slices.Sorted(maps.Keys(c.source))),
		"The progress and configs of share groups do not follow: %s. Let them finish on the source, and set their start offsets and configs here before they move.")
	add(false, f.ofKind(c.source, streamsType, readers),
		"The offsets of streams groups follow, but not their configs: %s. Set those here before they move, such as streams.num.standby.replicas.")
	add(false, f.usedHere(ctx, readers),
		"These groups are also in use on this cluster: %s. Offsets that they commit here are never replaced, and none follow while their members read the topic here.")
	differing, hidden := f.compareConfigs(ctx, readers)
	add(false, differing, "These groups have configs on the source, which do not follow: %s. Set them here with moldau config set group before they move.")
	add(false, hidden, "The configs of these groups do not follow, and could not be read on the source: %s. The link's user needs DescribeConfigs for them there.")
	return append(findings, f.checkState(ctx, c, readers, topics)...)
}

// compareConfigs returns the groups that have a config on the source that they lack here, each with
// those configs, and the groups of which that is unknown. Before 4.0, Apache Kafka has no such configs,
// and responds with an error.
func (f *Follower) compareConfigs(ctx context.Context, names []string) (differing, hidden []string) {
	theirs, err := admin.DescribeOverrides(ctx, f.pair.Source, admin.GroupResource, names)
	if err != nil {
		return nil, names
	}
	ours, _ := admin.DescribeOverrides(ctx, f.pair.Target, admin.GroupResource, names) // if that fails, all are named
	for _, name := range names {
		if errors.Is(theirs[name].Err, kerr.GroupAuthorizationFailed) {
			hidden = append(hidden, name)
		}
		var lacking []string
		for config, value := range theirs[name].Values {
			if ours[name].Values[config] != value {
				lacking = append(lacking, config+"="+value)
			}
		}
		if len(lacking) > 0 {
			slices.Sort(lacking)
			differing = append(differing, fmt.Sprintf("%s (%s)", name, strings.Join(lacking, ", ")))
		}
	}
	return differing, hidden
}

// checkState names the readers whose state would not follow.
func (f *Follower) checkState(ctx context.Context, c census, readers []string, topics []pair.SourceTopic) (findings []linkapi.Finding) {
	list, err := f.listState(ctx)
	if err != nil {
		return []linkapi.Finding{{Text: fmt.Sprintf("The topics of Streams applications were not checked: %v.", err)}}
	}
	var planned []string
	if f.pair.Spec.Prefix == f.pair.Spec.SourcePrefix {
		for i := range topics {
			planned = append(planned, topics[i].Name)
		}
	}
	left := f.leftBehind(list, c.source, planned)
	for _, name := range readers {
		if left[name] != nil {
			findings = append(findings, linkapi.Finding{Text: fmt.Sprintf("Group %s: %s.", name, stateTrouble(left[name]))})
		}
	}
	return findings
}

func enumerate(names []string) string {
	if len(names) <= namesShown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:namesShown], ", "), len(names)-namesShown)
}

// seesAllGroups is true if the source is too old to say.
func (f *Follower) seesAllGroups(ctx context.Context) bool {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	resp, err := req.RequestWith(ctx, f.pair.Source)
	return err != nil || resp.ClusterAuthorizedOperations < 0 || resp.ClusterAuthorizedOperations&(1<<kmsg.ACLOperationDescribe) != 0
}

// findReaders returns the source's groups that have offsets in the topics, and those of which that is unknown.
func (f *Follower) findReaders(ctx context.Context, c census, topics []pair.SourceTopic) (readers, forbidden, failed []string) {
	copied := make(map[string]bool, len(topics))
	for i := range topics {
		copied[topics[i].Name] = true
	}
	var asked []kmsg.OffsetFetchRequestGroup
	for _, g := range c.groups {
		if g.listed {
			asked = append(asked, askFor(g.name))
		}
	}
	responses := fetch(ctx, f.pair.Source, asked, false)
	for _, name := range slices.Sorted(maps.Keys(responses)) {
		switch found := responses[name]; {
		case errors.Is(explainSource(found.err), errForbidden):
			forbidden = append(forbidden, name)
		case found.err != nil:
			failed = append(failed, name)
		case slices.ContainsFunc(found.Topics, func(t kmsg.OffsetFetchResponseGroupTopic) bool { return copied[t.Topic] }):
			readers = append(readers, name)
		}
	}
	return readers, forbidden, failed
}

func (f *Follower) ofKind(source listing, kind string, names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return source[name].kind != kind || !f.selected.Match(name) })
}

// usedHere returns those of the groups that are more here than offsets that a link has written.
func (f *Follower) usedHere(ctx context.Context, names []string) []string {
	states := inquire(ctx, f.pair.Target, names)
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		s := states[name]
		return !s.Share && !s.Joined && !slices.ContainsFunc(s.Offsets, func(o linkapi.GroupOffset) bool { return o.Origin.Own() })
	})
}
