package linkkind

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// commandTimeout is the least that a command gets. A broker takes up to a minute to give up on a source.
const commandTimeout = 2 * time.Minute

func send(ctx context.Context, c *apply.Cluster, cmd linkapi.Command) (linkapi.Outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, max(c.Timeout, commandTimeout))
	defer cancel()
	return admin.SendLinkCommand(ctx, c.Broker, cmd)
}

// Subjects returns the links by the subjects that they keep. It knows of none if the client may not see links.
func Subjects(ctx context.Context, c *apply.Cluster) (map[string]string, error) {
	outcome, err := send(ctx, c, linkapi.Command{Op: linkapi.OpStatus, Stored: true, IfAny: true})
	if err != nil && !errors.Is(err, admin.ErrNoLinks) && !errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return nil, fmt.Errorf("cannot tell which subjects belong to links: %w", err)
	}
	links := make(map[string]string)
	for _, l := range outcome.Links {
		if l.Stored == nil {
			continue
		}
		for _, subject := range l.Stored.Subjects {
			links[subject] = l.Name
		}
	}
	return links, nil
}

type state struct {
	cluster *apply.Cluster
	links   map[string]*linkapi.Status
	edits   []*edit
}

func read(ctx context.Context, c *apply.Cluster, wanted []Link) (apply.State[Link], error) {
	outcome, err := send(ctx, c, linkapi.Command{Op: linkapi.OpStatus, Stored: true})
	if errors.Is(err, admin.ErrNoLinks) {
		return nil, fmt.Errorf("%w: the brokers are Apache Kafka, or Moldau 0.2.0 or earlier", apply.ErrAbsent)
	} else if err != nil {
		return nil, err
	}
	s := &state{cluster: c, links: make(map[string]*linkapi.Status)}
	for _, l := range outcome.Links {
		s.links[l.Name] = &l
	}
	for _, want := range wanted {
		e := &edit{cluster: c, want: want, old: s.links[want.Name]}
		if err := e.compareCredentials(ctx); err != nil {
			return nil, want.Errorf("%w", err)
		}
		s.edits = append(s.edits, e)
	}
	return s, nil
}

// whyUnreadable returns "" if the status has the link's whole definition.
func whyUnreadable(l *linkapi.Status) string {
	if l.Stored == nil {
		return "the broker cannot read it: " + l.Problem
	}
	for _, f := range filtersOf(l.Spec) {
		if slices.Contains(slices.Concat(f.Include, f.Exclude), linkapi.Hidden) {
			return "its patterns are hidden from this user; grant Describe on all topics and groups"
		}
	}
	return ""
}

// topicsIn returns the topics of a link that have one of the states.
func topicsIn(l *linkapi.Status, states ...linkapi.TopicState) (names []string) {
	for _, t := range l.Topics {
		if slices.Contains(states, t.State) {
			names = append(names, t.Name)
		}
	}
	return names
}

func writableTopics(l *linkapi.Status) []string {
	return topicsIn(l, linkapi.Promoted, linkapi.FailedOver)
}

func (s *state) Export(r *apply.Reporter) (all []Link) {
	for _, name := range slices.Sorted(maps.Keys(s.links)) {
		switch l := s.links[name]; {
		case !r.InScope(name):
		case l.State == linkapi.LinkEnded:
			r.Warnf("link %s is left out, because it has ended; its topics are ordinary ones", name)
		case whyUnreadable(l) != "":
			r.Incompletef("link %s is left out, because %s", name, whyUnreadable(l))
		default:
			all = append(all, exported(l))
			if writable := writableTopics(l); len(writable) > 0 {
				r.Warnf("link %s no longer copies %s, which are ordinary topics now", name, prose.FirstNames(writable))
			}
		}
	}
	return all
}
