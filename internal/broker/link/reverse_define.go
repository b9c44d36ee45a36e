package link

import (
	"context"
	"reflect"
	"regexp"
	"slices"

	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// openReversed returns the pair of the link that a reversal is to have. It commits nothing.
func (c *call) openReversed(ctx context.Context) (*pair.Pair, error) {
	var stored linkapi.Spec
	var kept linkapi.Credentials
	sourceCluster := ""
	if l, ok := c.cfg.Image().Link(c.cmd.Name); ok {
		stored, kept, _ = pair.Decode(l) // what cannot be read is replaced
		sourceCluster = l.SourceCluster
	} else if err := c.checkNew(); err != nil {
		return nil, err
	} else if c.cmd.Spec == nil {
		return nil, invalid("link %q does not exist on this cluster; name the cluster that has taken over as the source", c.cmd.Name)
	}
	spec := stored
	if c.cmd.Spec != nil {
		spec = *c.cmd.Spec
	}
	if len(spec.Topics.Include) == 0 {
		spec.Topics, spec.Prefix, spec.SourcePrefix = stored.Topics, stored.Prefix, stored.SourcePrefix
	}
	if err := c.checkChange(stored, spec, kept); err != nil {
		return nil, err
	}
	if len(spec.Topics.Include) == 0 {
		if err := c.mirrorSelection(ctx, &spec); err != nil {
			return nil, err
		}
	}
	return c.open(ctx, sourceCluster, spec, c.credentials(kept))
}

// mirrorSelection makes a new link copy what the source's link to this cluster has copied. If that link cannot
// be read, it selects the topics that were copied.
func (c *call) mirrorSelection(ctx context.Context, spec *linkapi.Spec) error {
	spec.Topics = linkapi.All()
	p, err := c.open(ctx, "", *spec, c.credentials(linkapi.Credentials{}))
	if err != nil {
		return err
	}
	defer p.Close()
	if theirs, ok := c.oppositeSpec(ctx, p); ok {
		spec.Topics = linkapi.Filter{Include: prefixed(theirs.Prefix, theirs.Topics.Include), Exclude: prefixed(theirs.Prefix, theirs.Topics.Exclude)}
		spec.SourcePrefix = theirs.Prefix
		return mirrorFilters(spec, &theirs)
	}
	copies, err := formerCopies(ctx, p)
	if err != nil || len(copies) == 0 {
		return err // without copies, the reversal says so
	}
	spec.Topics = linkapi.Filter{}
	for _, t := range copies {
		spec.Topics.Include = append(spec.Topics.Include, regexp.QuoteMeta(t.Name))
	}
	c.note("The link selects only the topics that were copied, because the source shows no single link to this cluster; " +
		"let new topics follow with moldau link set --topics, and name the registries there if schemas are to follow.")
	return nil
}

// mirrorFilters gives spec the filters of the opposite link, where it selects everything. It cannot take over the
// registries, whose addresses and logins may be valid only on the other side.
func mirrorFilters(spec, theirs *linkapi.Spec) error {
	inherit := func(own *linkapi.Filter, other linkapi.Filter) {
		if reflect.DeepEqual(*own, linkapi.All()) {
			*own = other
		}
	}
	inherit(&spec.Configs, theirs.Configs)
	inherit(&spec.Groups, theirs.Groups)
	inherit(&spec.ACLs, theirs.ACLs)
	inherit(&spec.Subjects, theirs.Subjects)
	excluded := len(spec.Subjects.Include) == 0 || slices.Contains(spec.Subjects.Exclude, ".*")
	if theirs.SourceRegistry != "" && spec.SourceRegistry == "" && !excluded {
		return invalid("the source has copied schemas from here, and its new records may need new ones; add --source-registry (its link calls it %s) "+
			"and --target-registry (%s), or leave schemas out with --exclude-subjects '.*'", theirs.TargetRegistry, theirs.SourceRegistry)
	}
	return nil
}

// oppositeSpec returns the definition of the source's only link that copies this cluster.
func (c *call) oppositeSpec(ctx context.Context, p *pair.Pair) (linkapi.Spec, bool) {
	ctx, cancel := context.WithTimeout(ctx, 3*inquiryTimeout)
	defer cancel()
	outcome, err := admin.SendLinkCommand(ctx, p.Source, linkapi.Command{Op: linkapi.OpStatus})
	links := slices.DeleteFunc(outcome.Links, func(s linkapi.Status) bool { return s.SourceCluster != c.cfg.Image().ClusterID() })
	if err != nil || len(links) != 1 || links[0].Spec.SourcePrefix != "" {
		return linkapi.Spec{}, false
	}
	return links[0].Spec, true
}

func prefixed(prefix string, patterns []string) (all []string) {
	if prefix == "" {
		return patterns
	}
	for _, pattern := range patterns {
		all = append(all, regexp.QuoteMeta(prefix)+"(?:"+pattern+")")
	}
	return all
}

// formerCopies returns the source's topics that are or were copies of this cluster's.
func formerCopies(ctx context.Context, p *pair.Pair) (copies []*pair.SourceTopic, err error) {
	ctx, err = p.Current(ctx) // a stale broker shows a topic that has taken over as one that still copies
	if err != nil {
		return nil, err
	}
	_, topics, err := p.Locate(ctx, nil)
	if err == nil {
		err = p.Describe(ctx, topics)
	}
	for i := range topics {
		if l := topics[i].Lineage; l != nil && l.SourceCluster == p.Image().ClusterID() {
			copies = append(copies, &topics[i])
		}
	}
	return copies, err
}
