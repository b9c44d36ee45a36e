package link

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// linksMax is far above real use. Every link costs each broker some goroutines and connections.
const linksMax = 100

func (c *call) create(ctx context.Context) error {
	if c.cmd.Spec == nil {
		return invalid("the command has no definition of the link")
	}
	if c.cmd.DryRun {
		if err := c.checkNew(); err != nil {
			return err
		}
		return c.rehearse(ctx)
	}
	if err := c.define(ctx, *c.cmd.Spec); err != nil {
		return err
	}
	return c.surveyAndReport(ctx)
}

// rehearse is the dry run of create and set.
func (c *call) rehearse(ctx context.Context) error {
	p, err := c.openChecked(ctx)
	if err != nil {
		return err
	}
	defer p.Close()
	_, topics, err := selectTopics(ctx, p)
	if err != nil {
		return err
	}
	planned := makePlan(p, c.cfg.Image(), topics)
	status := linkapi.Status{Name: p.Name, State: linkapi.LinkActive, SourceCluster: p.SourceCluster, Spec: p.Spec, Skipped: planned.skipped}
	for _, t := range planned.create {
		status.Topics = append(status.Topics, linkapi.TopicStatus{Name: p.Spec.TargetName(t.Name), SourceName: t.Name})
	}
	for t := range p.Topics() {
		status.Topics = append(status.Topics, linkapi.TopicStatus{Name: t.Name, SourceName: t.Link.SourceName, State: storedState(t, false)})
	}
	c.outcome.Links = []linkapi.Status{status}
	return nil
}

// define commits a new link, after its source has responded.
func (c *call) define(ctx context.Context, spec linkapi.Spec) error {
	if err := c.checkNew(); err != nil {
		return err
	}
	p, err := c.open(ctx, "", spec, c.credentials(linkapi.Credentials{}))
	if err != nil {
		return err
	}
	defer p.Close()
	return c.changeLink(ctx, func(l *metadata.Link) {
		l.SourceCluster = p.SourceCluster
		p.Encode(l)
	})
}

// checkNew checks that a link of the command's name can be added.
func (c *call) checkNew() error {
	img := c.cfg.Image()
	if err := linkapi.CheckName(c.cmd.Name); err != nil {
		return invalid("%w", err)
	}
	if _, exists := img.Link(c.cmd.Name); exists {
		return fmt.Errorf("link %q exists; change it with moldau link set: %w", c.cmd.Name, kerr.DuplicateResource)
	}
	if len(slices.Collect(img.Links())) >= linksMax {
		return refused("the cluster has %d links, which is the limit; remove those that have ended", linksMax)
	}
	return nil
}

// open checks a definition and returns its pair, whose source has responded. sourceCluster is "" if any may.
func (c *call) open(ctx context.Context, sourceCluster string, spec linkapi.Spec, credentials linkapi.Credentials) (*pair.Pair, error) {
	hints := 1
	if err := c.cfg.Schema.ValidateTopic(spec.TopicConfigs, &hints); err != nil {
		return nil, invalid("%w", err)
	}
	p, err := pair.New(&c.cfg.Env, c.cmd.Name, sourceCluster, spec, credentials)
	if err != nil {
		return nil, invalid("%w", err)
	}
	_, err = newFollowers(p)
	if err == nil {
		p.SourceCluster, _, err = p.Locate(ctx, []string{})
	}
	switch {
	case err != nil:
		err = invalid("broker %d cannot use the link: %w", c.cfg.Node, err)
	case p.SourceCluster == c.cfg.Image().ClusterID():
		err = invalid("the source is this cluster, or has its id %s, so the link would be a loop; "+
			"run the command against the cluster that is to receive the copy", p.SourceCluster)
	default:
		return p, nil
	}
	p.Close()
	return nil, err
}

// credentials returns the command's credentials, with the stored ones for the parts that it lacks.
func (c *call) credentials(stored linkapi.Credentials) linkapi.Credentials {
	given := c.cmd.Credentials
	if given == nil {
		return stored
	}
	if len(given.Source) > 0 {
		stored.Source = given.Source
	}
	if given.SourceRegistry != (linkapi.RegistryLogin{}) {
		stored.SourceRegistry = given.SourceRegistry
	}
	if given.TargetRegistry != (linkapi.RegistryLogin{}) {
		stored.TargetRegistry = given.TargetRegistry
	}
	return stored
}

// changeLink commits a change of the command's link, which need not exist yet.
func (c *call) changeLink(ctx context.Context, edit func(*metadata.Link)) error {
	next := metadata.Link{Name: c.cmd.Name}
	if stored, ok := c.cfg.Image().Link(c.cmd.Name); ok {
		next = *stored
	}
	before := next
	edit(&next)
	if next == before {
		return nil
	}
	next.Version++
	return c.commitLink(ctx, metadata.LinkRecord{Link: next})
}

func (c *call) commitLink(ctx context.Context, rec metadata.LinkRecord) error {
	err := c.cfg.Controller.CommitLink(ctx, rec)
	if err != nil && !controller.IsOutdated(err) {
		return fmt.Errorf("%s: %w", causeOf(err), kerr.ErrorForCode(codeOf(err)))
	}
	if err := c.cfg.CatchUp(ctx); err != nil {
		return fmt.Errorf("reading the metadata: %w", err)
	}
	stored, exists := c.cfg.Image().Link(rec.Link.Name)
	if err != nil && (exists == rec.Remove || exists && *stored != rec.Link) { // else the request was sent twice
		return refused("link %q was changed meanwhile; look at moldau link status, and try again", rec.Link.Name)
	}
	c.reconcile()
	return nil
}

func (c *call) set(ctx context.Context) error {
	if c.cmd.DryRun {
		return c.rehearse(ctx)
	}
	if err := c.redefine(ctx); err != nil {
		return err
	}
	return c.surveyAndReport(ctx)
}

// redefine commits the command's Spec and Credentials, as far as it has them, for a link that exists.
func (c *call) redefine(ctx context.Context) error {
	stored, ok := c.cfg.Image().Link(c.cmd.Name)
	if !ok {
		_, err := c.runner(c.cmd.Name)
		return err
	}
	p, err := c.reopen(ctx, stored)
	if err != nil {
		return err
	}
	defer p.Close()
	if r := c.runners()[c.cmd.Name]; r != nil && (p.Spec.TargetRegistry != r.Spec.TargetRegistry || len(p.Spec.Subjects.Include) == 0) {
		defer r.loops.hold()()
		c.releaseFollowers(ctx, r, releaser.End) // no later runner reaches those subjects
	}
	if r := c.runners()[c.cmd.Name]; r != nil && len(r.Spec.ACLs.Include) > 0 && len(p.Spec.ACLs.Include) == 0 {
		c.note("The ACLs that the link has created stay, and revocations no longer follow. To remove them instead, use --acls '.*' --exclude-acls '.*'.")
	}
	return c.changeLink(ctx, p.Encode)
}

// reopen is open for a link that exists, with the command's Spec and Credentials as far as it has them.
func (c *call) reopen(ctx context.Context, stored *metadata.Link) (*pair.Pair, error) {
	before, kept, _ := pair.Decode(stored) // what cannot be read is replaced
	if c.cmd.AllCredentials {
		kept = linkapi.Credentials{}
	}
	spec := before
	if c.cmd.Spec != nil {
		spec = *c.cmd.Spec
	}
	if err := c.checkChange(before, spec, kept); err != nil {
		return nil, err
	}
	return c.open(ctx, stored.SourceCluster, spec, c.credentials(kept))
}

// checkChange keeps stored credentials from being sent to a new address, which would show them.
func (c *call) checkChange(before, after linkapi.Spec, kept linkapi.Credentials) error {
	given := c.credentials(linkapi.Credentials{})
	var none linkapi.RegistryLogin
	newAddress := slices.ContainsFunc(after.Source, func(address string) bool { return !slices.Contains(before.Source, address) })
	switch {
	case newAddress && len(kept.Source) > 0 && len(given.Source) == 0:
		return invalid("stored credentials are not sent to a new address; give the source's security settings again")
	case after.SourceRegistry != "" && after.SourceRegistry != before.SourceRegistry && kept.SourceRegistry != none && given.SourceRegistry == none,
		after.TargetRegistry != "" && after.TargetRegistry != before.TargetRegistry && kept.TargetRegistry != none && given.TargetRegistry == none:
		return invalid("stored credentials are not sent to a new address; give the registry's again")
	case reflect.DeepEqual(before, linkapi.Spec{}):
	case after.Prefix != before.Prefix || after.SourcePrefix != before.SourcePrefix:
		return invalid("the prefix of a link cannot change; create another link")
	}
	return nil
}

// surveyAndReport creates the link's topics at once, so that the command can say what became of each.
func (c *call) surveyAndReport(ctx context.Context) error {
	r, err := c.runner(c.cmd.Name)
	if err != nil {
		return err
	}
	if r.state() == linkapi.LinkActive {
		release := r.loops.hold()
		r.survey(ctx)
		release()
	}
	status := c.statusOf(ctx, r, slices.Collect(r.Topics()))
	c.outcome.Links = []linkapi.Status{status}
	if len(status.Topics) == 0 && len(status.Skipped) == 0 && status.Problem == "" {
		c.note("No topic of the source matches yet. A pattern is a regular expression for the whole name, " +
			"and the link sees only the topics that its user may describe.")
	}
	selected, _ := r.Spec.Topics.Compile()
	for t := range r.Topics() {
		if t.Link.ReadOnly() && !selected.MatchTopic(t.Link.SourceName) {
			c.note("Topic %s is no longer selected, but is copied until it is deleted, promoted or failed over.", t.Name)
		}
	}
	return nil
}

func (c *call) remove(ctx context.Context) error {
	stored, ok := c.cfg.Image().Link(c.cmd.Name)
	r, err := c.runner(c.cmd.Name)
	if !ok {
		return err
	}
	rec := metadata.LinkRecord{Link: *stored, Remove: true}
	rec.Link.Version++
	rec.Link.Credentials = ""
	if r != nil && !slices.ContainsFunc(slices.Collect(r.Topics()), isReadOnly) {
		defer r.loops.hold()()
		c.endFollowers(ctx, r)
		for t := range r.Topics() {
			if strays := r.describeStrays(t); strays != "" {
				c.note("Nothing watches the source of topic %s any more, and %s.", t.Name, strays)
			}
		}
	}
	return c.commitLink(ctx, rec)
}

func isReadOnly(t *metadata.Topic) bool { return t.Link.ReadOnly() }

// releaseFollowers calls undo, which is Release or End, for each releaser.
func (c *call) releaseFollowers(ctx context.Context, r *runner, undo func(releaser, context.Context) error) {
	for _, f := range r.followers {
		if e, ok := f.follower.(releaser); ok {
			resume := r.loops.hold()
			if err := undo(e, ctx); err != nil {
				c.note("The link has not released the %s: %v.", f.what, err)
			}
			resume()
		}
	}
}

// endFollowers must be called while the loops are held.
func (c *call) endFollowers(ctx context.Context, r *runner) {
	for _, f := range r.followers {
		if e, ok := f.follower.(ender); ok {
			if err := e.End(ctx); err != nil {
				c.note("The link has not released the %s: %v.", f.what, err)
			}
		}
	}
}
