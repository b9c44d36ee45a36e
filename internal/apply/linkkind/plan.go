package linkkind

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// An edit is what a file asks of one link.
type edit struct {
	cluster *apply.Cluster
	want    Link
	old     *linkapi.Status // nil if it does not exist

	// These are set by compareCredentials.
	problem     error                // the file's fault
	credentials *linkapi.Credentials // nil if the stored ones stay
	different   []string             // their parts that are known to differ
	uncompared  bool
	unresolved  bool // they are new, and a preview is not to read them
}

func (e *edit) compareCredentials(ctx context.Context) error {
	if e.old != nil && (e.old.State == linkapi.LinkEnded || e.old.Stored == nil) {
		return nil
	}
	if e.old != nil && e.want.mayHave(e.old.Stored.Credentials) && (e.cluster.KeepSecrets || e.old.Stored.Credentials.IsZero()) {
		return nil
	}
	if e.unresolved = e.cluster.KeepSecrets && e.cluster.Preview && !e.want.mayHave(linkapi.Credentials{}); e.unresolved {
		return nil
	}
	if e.credentials, e.problem = e.want.credentials(e.cluster.Secrets); e.problem != nil || e.old == nil {
		return nil
	}
	outcome, err := send(ctx, e.cluster, linkapi.Command{Op: linkapi.OpCompare, Name: e.want.Name, Credentials: e.credentials})
	e.different = outcome.Different
	if e.uncompared = errors.Is(err, kerr.ClusterAuthorizationFailed); e.uncompared {
		return nil
	}
	return err
}

func (s *state) Plan(p *apply.Planner, _ []Link) {
	for _, e := range s.edits {
		switch name := e.want.Name; {
		case e.problem != nil:
			p.Refuse(e.problem)
		case e.old == nil:
			e.planCreation(p)
		case e.old.State == linkapi.LinkEnded:
			p.Warnf("%s: link %s has ended by a promotion or failover, and is left as it is; delete it from the file", e.want.Place(), name)
		case whyUnreadable(e.old) != "":
			p.Incompletef("link %s is not compared, because %s", name, whyUnreadable(e.old))
		default:
			e.planUpdate(p)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.links)) {
		if p.InScope(name) && !s.cluster.Declares(section, name) {
			s.planDeletion(p, s.links[name])
		}
	}
}

func (e *edit) planCreation(p *apply.Planner) {
	fields := flatten(e.want.spec)
	if e.unresolved || !e.credentials.IsZero() {
		fields["credentials"] = apply.Hidden
	}
	p.Add(e.definition(linkapi.OpCreate, apply.Change{Action: apply.Create, Fields: apply.DiffFields(nil, fields)}))
	if e.want.State == linkapi.LinkPaused {
		p.Add(e.stateChange(linkapi.OpPause, linkapi.LinkActive))
	}
}

// planUpdate lets neither definition copy in a state that was meant for the other.
func (e *edit) planUpdate(p *apply.Planner) {
	var steps []apply.Step
	if e.want.State == linkapi.LinkPaused && e.old.State == linkapi.LinkActive {
		steps = append(steps, e.stateChange(linkapi.OpPause, e.old.State))
	}
	if change := e.difference(); len(change.Fields) > 0 {
		steps = append(steps, e.definition(linkapi.OpSet, change))
	}
	if e.want.State == linkapi.LinkActive && e.old.State == linkapi.LinkPaused {
		steps = append(steps, e.stateChange(linkapi.OpResume, e.old.State))
	}
	if moving := topicsIn(e.old, linkapi.Promoting, linkapi.FailingOver, linkapi.Reversing); len(moving) > 0 && len(steps) > 0 {
		p.Refuse(e.want.Errorf("link %s is in a promotion, failover or reversal of %s; finish that first, as moldau link status says", e.want.Name, prose.FirstNames(moving)))
	}
	for _, step := range steps {
		p.Add(step)
	}
	if left := e.unselected(); len(left) > 0 {
		p.Warnf("%s: link %s goes on copying %s, which the file does not select; to end that, promote, fail over or delete each", e.want.Place(), e.want.Name, prose.FirstNames(left))
	}
	if len(steps) == 0 {
		for _, warning := range e.old.Omissions() {
			p.Warnf("link %s: %s", e.want.Name, warning)
		}
	}
}

// unselected returns the topics that the link copies although the file's patterns leave them out.
func (e *edit) unselected() (names []string) {
	selected, _ := e.want.spec.Topics.Compile() // prepare has checked it
	for _, t := range e.old.Topics {
		if t.State != linkapi.Promoted && t.State != linkapi.FailedOver && !selected.MatchTopic(t.SourceName) {
			names = append(names, t.Name)
		}
	}
	return names
}

func (e *edit) difference() apply.Change {
	secret := func(name string) apply.Field {
		return apply.Field{Name: name, From: new(apply.Hidden), To: new(apply.Hidden)}
	}
	change := apply.Change{Action: apply.Update, Fields: apply.DiffFields(flatten(e.old.Spec), flatten(e.want.spec))}
	for _, part := range e.different {
		change.Fields = append(change.Fields, secret("credentials."+part))
	}
	if e.unresolved {
		change.Fields = append(change.Fields, secret("credentials"))
	}
	if len(change.Fields) == 0 && e.uncompared {
		return apply.Change{Action: apply.Rewrite, Fields: []apply.Field{secret("credentials")}, Warning: "comparing them needs Alter on the cluster"}
	}
	if len(writableTopics(e.old)) < len(e.old.Topics) {
		change.Loss = lossOf(e.old.Spec, e.want.spec)
	}
	return change
}

// definition returns the step that creates or sets the link.
func (e *edit) definition(op linkapi.Op, change apply.Change) apply.Step {
	change.Name = e.want.Name
	change.Where = e.want.Position
	cmd := linkapi.Command{Op: op, Name: e.want.Name, Spec: &e.want.spec, Credentials: e.credentials, AllCredentials: e.credentials != nil}
	step := commandStep(e.cluster, apply.SetLinks, change, cmd)
	if e.unresolved {
		step.Changes[0].Warning = apply.NotValidated
	} else if change.Action != apply.Rewrite {
		step.Check = func(ctx context.Context) error { return e.check(ctx, cmd, &step.Changes[0]) }
	}
	return step
}

// check tries a definition, and gives change a warning about what it would not copy.
func (e *edit) check(ctx context.Context, cmd linkapi.Command, change *apply.Change) error {
	cmd.DryRun = true
	outcome, err := send(ctx, e.cluster, cmd)
	if err != nil {
		return err
	}
	status := &outcome.Links[0]
	if writable := writableTopics(status); e.old == nil && len(writable) > 0 {
		return fmt.Errorf("the link was removed after the promotion or failover of %s, and would again let the old source set offsets, ACLs and schemas here; "+
			"delete it from the file, or create it with moldau link create", prose.FirstNames(writable))
	}
	warnings := status.Omissions()
	own := slices.DeleteFunc(topicsIn(status, ""), func(topic string) bool { return !e.cluster.Declares(apply.TopicsSection, topic) })
	if len(own) > 0 {
		warnings = append(warnings, fmt.Sprintf("the link will NOT copy %s, which the section topics creates first", prose.FirstNames(own)))
	}
	change.Warning = strings.Join(warnings, "; ")
	return nil
}

func (e *edit) stateChange(op linkapi.Op, from linkapi.LinkState) apply.Step {
	field := apply.Field{Name: "state", From: new(string(from)), To: new(string(e.want.State))}
	change := apply.Change{Name: e.want.Name, Action: apply.Update, Where: e.want.Position, Fields: []apply.Field{field}}
	if op == linkapi.OpResume && !e.want.OwnRetention {
		change.Warning = "the copies then drop the records that the source has deleted meanwhile"
	}
	return commandStep(e.cluster, apply.SetLinks, change, linkapi.Command{Op: op, Name: e.want.Name})
}

func (s *state) planDeletion(p *apply.Planner, l *linkapi.Status) {
	if copied := len(l.Topics) - len(writableTopics(l)); copied > 0 {
		p.Refuse(fmt.Errorf("link %s is in no file, but still copies %s; promote, fail over or delete its topics first, or add it to a file", l.Name, prose.Count(copied, "topic")))
	}
	change := apply.Change{Name: l.Name, Action: apply.Delete}
	p.Add(commandStep(s.cluster, apply.DeleteLinks, change, linkapi.Command{Op: linkapi.OpRemove, Name: l.Name}))
}

func commandStep(c *apply.Cluster, stage apply.Stage, change apply.Change, cmd linkapi.Command) apply.Step {
	return apply.Step{Stage: stage, Changes: []apply.Change{change}, Do: func(ctx context.Context) error {
		_, err := send(ctx, c, cmd)
		return err
	}}
}
