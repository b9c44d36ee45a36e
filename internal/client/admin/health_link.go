package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// LinksCheck names the check of links, which is left out if the cluster has none.
const LinksCheck = "links"

// linksVersion is the level of VersionFeature from which a cluster can have links.
const linksVersion = 7

// checkLinks asks a broker that lets the client describe the cluster, and that is Moldau with links. Other
// brokers might log the request as a denied move.
func (e *examiner) checkLinks(ctx context.Context, h *Health, v *Cluster) {
	i := slices.IndexFunc(v.dirs, func(b brokerDirs) bool {
		return b.err == nil && b.denied == nil && slices.ContainsFunc(v.features, func(f BrokerFeatures) bool {
			return f.ID == b.broker.NodeID && f.finalized[VersionFeature] >= linksVersion
		})
	})
	if i < 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, e.Timeout)
	defer cancel()
	broker := v.dirs[i].broker.NodeID
	outcome, err := SendLinkCommand(ctx, e.client.Broker(int(broker)), linkapi.Command{Op: linkapi.OpStatus, IfAny: true})
	if err != nil && !errors.Is(err, ErrNoLinks) {
		h.warn(fmt.Sprintf("broker %d does not report the state of links: %v", broker, err), "try moldau link ls, which waits longer")
		h.skipCheck(LinksCheck, "their state is unknown")
		return
	}
	for _, s := range outcome.Links {
		problems, warnings := LinkFindings(&s)
		h.report(CheckProblem, &Subject{Kind: "link", Name: s.Name}, problems...)
		h.report(CheckWarning, nil, warnings...)
	}
	if len(outcome.Links) > 0 {
		h.closeCheck(LinksCheck, prose.Count(len(outcome.Links), "link"))
	}
}

// LinkFindings returns what a link fails to copy, and what else an operator should look at. Topics that share
// a state are one finding, with the cause of the first.
func LinkFindings(s *linkapi.Status) (problems, warnings []Problem) {
	finding := func(format string, args ...any) Problem {
		return Problem{What: fmt.Sprintf("link %s ", s.Name) + fmt.Sprintf(format, args...), Do: "run moldau link status " + s.Name}
	}
	if s.Problem != "" {
		problems = append(problems, finding("cannot read its source: %s", s.Problem))
	}
	var stopped, failing, paused, other, skipped troubles
	for _, t := range s.Topics {
		switch {
		case t.State == linkapi.Stopped:
			stopped.add(t.Name, t.Problem)
		case t.State == linkapi.Failing && s.Problem == "":
			failing.add(t.Name, t.Problem)
		case t.State == linkapi.Paused && s.State != linkapi.LinkPaused:
			paused.add(t.Name, "")
		case t.State != linkapi.Failing && t.Problem != "":
			other.add(t.Name, t.Problem)
		}
	}
	for _, t := range s.Skipped {
		if !t.Loop {
			skipped.add(t.SourceName, t.Cause)
		}
	}
	add := func(to *[]Problem, t troubles, format, noun string) {
		if len(t.names) > 0 {
			*to = append(*to, finding(format, t.text(noun)))
		}
	}
	add(&problems, stopped, "has stopped copying %s", "topic")
	add(&problems, failing, "fails to copy %s", "topic")
	add(&problems, skipped, "skips %s", "topic")
	add(&warnings, other, "needs attention for %s", "topic")
	add(&warnings, paused, "has paused %s", "topic")
	if s.State == linkapi.LinkPaused {
		warnings = append(warnings, finding("is paused, and can go on only while its source keeps the records"))
	}
	for _, part := range []struct {
		noun      string
		following *linkapi.Following
	}{{"group", s.Groups}, {"ACL", s.ACLs}, {"subject", s.Schemas}} {
		switch f := part.following; {
		case f == nil || s.Problem != "":
		case f.Problem != "":
			problems = append(problems, finding("fails to copy %ss: %s", part.noun, f.Problem))
		default:
			add(&warnings, heldTroubles(f), "holds back %s", part.noun)
		}
	}
	return problems, warnings
}

// troubles are the things of one kind that a link does not copy, with the cause of the first.
type troubles struct {
	names []string
	cause string
}

func (t *troubles) add(name, cause string) {
	if t.names == nil {
		t.cause = cause
	}
	t.names = append(t.names, name)
}

func (t *troubles) text(noun string) string {
	text := fmt.Sprintf("%s (%s)", prose.Count(len(t.names), noun), prose.FirstNames(t.names))
	switch {
	case t.cause == "":
		return text
	case len(t.names) == 1:
		return text + ": " + t.cause
	}
	return text + "; " + t.names[0] + ": " + t.cause
}

func heldTroubles(f *linkapi.Following) (t troubles) {
	for _, held := range f.Held {
		if !held.Expected {
			t.add(held.Name, held.Cause)
		}
	}
	return t
}
