package link

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

var (
	notCopied     = findingKind{blocks: true, more: "not copied"}
	looping       = findingKind{more: "left out because the records come from this cluster"}
	losesConfigs  = findingKind{more: "with configs that do not follow"}
	fewerReplicas = findingKind{more: "with fewer replicas than on the source"}
)

// registryTopic is where schema registries keep their state by default.
const registryTopic = "_schemas"

// connectTopic matches the usual names of the topics in which Connect's workers keep their state.
var connectTopic = regexp.MustCompile(`connect.*[-._](configs?|offsets?|status|statuses)$`)

// checkPlan returns the topics that the link would copy. Those that it would create have no target.
func (in *inspection) checkPlan(todo plan) (copies []copied) {
	for _, t := range todo.skipped {
		kind := notCopied
		if t.Loop {
			kind = looping
		}
		in.about(t.Name, kind, "it is not copied: %s", t.Cause)
	}
	for _, c := range todo.follow {
		switch {
		case c.target.Link.State == metadata.LinkStopped:
			in.about(c.target.Name, notCopied, "it has stopped: %s", c.target.Link.Cause)
		case c.source.Err != nil:
			in.about(c.target.Name, notCopied, "it does not follow: %v", c.source.Err)
		default:
			copies = append(copies, c)
		}
	}
	for _, source := range todo.create {
		copies = append(copies, copied{source: source})
	}
	configs := newTranslator(&in.pair.Spec, in.cfg.Schema)
	for _, c := range copies {
		in.checkSettings(c, configs)
	}
	if brokers := placeableBrokers(in.cfg.Image()); in.pair.Spec.Replicas > brokers {
		in.block("no topic can be created with %d replicas, because this cluster has %s for them; lower --replicas, or add brokers",
			in.pair.Spec.Replicas, prose.Count(brokers, "broker"))
	}
	return copies
}

// replicasOf returns the replication factor that a copy has or would get.
func (in *inspection) replicasOf(c copied) int {
	if c.target != nil {
		return c.target.Partitions[0].ReplicationFactor()
	}
	return replicasFor(in.pair, c.source)
}

func (in *inspection) checkSettings(c copied, configs *translator) {
	name := in.pair.Spec.TargetName(c.source.Name)
	replicas := in.replicasOf(c)
	translated, notes := configs.translate(c.source, replicas)
	here := configValues(in.cfg.Schema, translated)
	if c.target != nil {
		here = configsOf(in.cfg.Schema, in.cfg.Image(), name)
	}
	if how := deletesOnceWritable(&in.pair.Spec, c.source, here); how != "" {
		notes = append(notes, how)
	}
	for _, config := range c.source.Configs {
		_, overridden := in.pair.Spec.TopicConfigs[config.Name]
		if config.Own && describesCluster(config.Name) && !overridden {
			notes = append(notes, config.Name+"="+config.Value+" does not follow: it is about the source's brokers or bucket")
		}
	}
	if len(notes) > 0 {
		in.about(name, losesConfigs, "%s", strings.Join(notes, "; "))
	}
	lower := !slices.ContainsFunc(c.source.Partitions, func(p pair.SourcePartition) bool { return p.Replicas <= replicas })
	if lower && len(c.source.Partitions) > 0 {
		in.about(name, fewerReplicas, "its replication factor is %d here and %d on the source, so it survives the loss of fewer brokers",
			replicas, c.source.Partitions[0].Replicas)
	}
}

// checkSelection looks at the topics that the link does not select, or does not see.
func (in *inspection) checkSelection(ctx context.Context) {
	_, topics, err := in.pair.Locate(ctx, nil)
	if err != nil {
		in.unchecked("which topics are left out", err)
		return
	}
	selected, _ := in.pair.Spec.Topics.Compile() // a pair's Spec has been checked
	var names, underscored, ofConnect []string
	for _, t := range topics {
		switch {
		case t.Internal:
			continue
		case t.Name == registryTopic:
			in.checkRegistryTopic(selected.MatchTopic(t.Name))
		case connectTopic.MatchString(t.Name):
			ofConnect = append(ofConnect, t.Name)
		case selected.Match(t.Name) && !selected.MatchTopic(t.Name):
			underscored = append(underscored, t.Name)
		}
		names = append(names, t.Name)
	}
	if len(underscored) > 0 {
		in.warn("topics that begin with _ are left out (%s); to copy one, add a pattern that begins with _", prose.FirstNames(underscored))
	}
	if len(ofConnect) > 0 {
		in.warn("the source seems to have the topics of Connect workers (%s); a link does not move connectors, and workers "+
			"cannot use a copy of these topics before it is promoted", prose.FirstNames(ofConnect))
	}
	in.checkPatterns(ctx, names)
}

func (in *inspection) checkRegistryTopic(selected bool) {
	switch {
	case selected:
		in.warn("the link selects %s, and no registry can write to a copy before it is promoted; exclude it, and name both registries", registryTopic)
	case in.pair.Spec.SourceRegistry == "":
		in.warn("the source has a schema registry's topic %s, but schemas do not follow; name both registries, or go on using the source's", registryTopic)
	}
}

// checkPatterns is given the names of the topics that the link's user may describe.
func (in *inspection) checkPatterns(ctx context.Context, names []string) {
	open := false // whether a pattern can match more than a topic of its own name
	for _, pattern := range in.pair.Spec.Topics.Include {
		isName := controller.CheckTopicName(pattern) == nil
		open = open || !isName
		one, _ := linkapi.Filter{Include: []string{pattern}}.Compile()
		switch {
		case slices.ContainsFunc(names, one.MatchTopic):
		case isName && in.isHidden(ctx, pattern):
			in.about(in.pair.Spec.TargetName(pattern), notCopied, "it is not copied: the link's user lacks the Describe right for the topic on the source; grant it there")
		default:
			in.warn("the pattern %q matches no topic of the source; it is a regular expression for the whole name, as in orders.*", pattern)
		}
	}
	if open && in.isHidden(ctx, pair.ProbeTopic) {
		in.warn("the link's user may not describe every topic of the source, and the link does not see the others; " +
			"compare the number of topics, or grant it Describe on all")
	}
}

func (in *inspection) isHidden(ctx context.Context, topic string) bool {
	allowed, err := in.pair.MayDescribe(ctx, topic)
	if err != nil {
		in.unchecked("which topics the link's user may describe", err)
	}
	return err == nil && !allowed
}
