package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/kclient"
)

// watchInterval is the time between two looks at the groups that may be stuck.
const watchInterval = time.Second

// behindAfter is the age of an unread record from which its group is reported as behind.
const behindAfter = time.Minute

// A suspect is a group that may be stuck: it is rebalancing, or has old unread records.
type suspect struct {
	*Group
	rebalancing bool           // at every look so far
	old         []PartitionLag // those with old unread records at the first look
	stalled     []PartitionLag // those of old that are suspected: their committed offsets have not moved so far
}

func (s *suspect) cleared() bool { return !s.rebalancing && len(s.stalled) == 0 }

func (g *Group) rebalancing() bool { return g.Active() && g.State != "Stable" }

// checkGroups checks consumer groups and queues. What the client has no right to read is left out.
func (e *examiner) checkGroups(ctx context.Context, h *Health) {
	asking, cancel := e.step(ctx, "checking groups")
	defer cancel()
	groups, err := DescribeGroups(asking, e.client)
	errs, summary := []error{err}, prose.Count(len(groups), "group")
	if slices.ContainsFunc(groups, (*Group).IsQueue) {
		errs = append(errs, e.checkQueues(asking, h))
	}
	groups = slices.DeleteFunc(groups, (*Group).IsQueue)
	errs = append(errs, HideForbiddenTopics(asking, e.client, groups), ReadLag(asking, e.client, groups))
	if err := ReadLagSeconds(asking, e.client, groups, time.Now()); errors.Is(err, errThrottled) {
		h.warn(throttledCause, throttledAdvice)
	} else {
		errs = append(errs, err)
	}
	for _, g := range groups {
		h.judgeMissed(g)
	}
	errs = append(errs, e.judgeProgress(ctx, h, groups))

	causes, forbidden := causesOf(errs)
	if len(causes) > 0 {
		h.warn("not every group could be checked: "+strings.Join(causes, "; "), "check again once every partition has a leader")
	}
	if forbidden {
		summary += "; some were not checked in full for lack of rights"
	}
	h.closeCheck("groups", summary)
}

func (e *examiner) checkQueues(ctx context.Context, h *Health) error {
	queues, err := DescribeQueues(ctx, e.client)
	for _, q := range queues {
		subject := &Subject{Kind: "queue", Name: q.Name}
		h.report(CheckProblem, subject, q.Problems...)
		h.report(CheckWarning, subject, q.Warnings...)
	}
	return err
}

// causesOf returns the texts of errors, except those of missing rights, which may name what the
// client is not to see.
func causesOf(errs []error) (causes []string, forbidden bool) {
	for _, err := range errs {
		joined, isJoined := err.(interface{ Unwrap() []error })
		switch {
		case isJoined:
			more, denied := causesOf(joined.Unwrap())
			causes, forbidden = append(causes, more...), forbidden || denied
		case errors.Is(err, kerr.GroupAuthorizationFailed), errors.Is(err, kerr.TopicAuthorizationFailed):
			forbidden = true
		case err != nil:
			cause, _, _ := strings.Cut(err.Error(), "; ") // the rest advises checking the health
			causes = append(causes, cause)
		}
	}
	return slices.Compact(causes), forbidden
}

// judgeProgress reports the groups that are behind, and as problems those that are seen to be stuck.
func (e *examiner) judgeProgress(ctx context.Context, h *Health, groups []*Group) error {
	var suspects []*suspect
	for _, g := range groups {
		s := &suspect{Group: g, rebalancing: g.rebalancing(), old: g.unreadFor(min(behindAfter, e.StuckAfter)), stalled: g.unreadFor(e.StuckAfter)}
		// Without a commit, a member may be waiting at the end.
		s.stalled = slices.DeleteFunc(s.stalled, func(p PartitionLag) bool { return p.Committed == nil })
		if s.rebalancing || len(s.old) > 0 || g.cannotRun() {
			suspects = append(suspects, s)
		}
	}
	var stuck []*suspect
	var err error
	if e.Watch > 0 {
		stuck, err = e.watch(ctx, slices.DeleteFunc(slices.Clone(suspects), (*suspect).cleared))
	}
	for _, s := range suspects {
		switch {
		case s.Active() && slices.Contains(stuck, s):
			h.report(CheckProblem, s.subject(), s.stuck(e.Watch))
		case s.cannotRun():
			h.report(CheckWarning, s.subject(), s.notReadyProblem())
		case len(s.old) > 0:
			h.report(CheckWarning, s.subject(), s.behind())
		}
	}
	return err
}

// unreadFor returns the partitions whose first unread record is older than age, except those of a
// topic that the group has left.
func (g *Group) unreadFor(age time.Duration) []PartitionLag {
	return slices.DeleteFunc(slices.Clone(g.Partitions), func(p PartitionLag) bool {
		return orZero(p.LagSeconds) <= age.Seconds() || len(g.Members) > 0 && p.MemberID == ""
	})
}

func (g *Group) subject() *Subject { return &Subject{Kind: "group", Name: g.Name} }

// watch returns the suspects that make no progress. It waits only while one of them has members, and
// after an error it keeps only those that have none.
func (e *examiner) watch(ctx context.Context, suspects []*suspect) ([]*suspect, error) {
	active := func(s *suspect) bool { return s.Active() }
	for end := time.Now().Add(e.Watch); slices.ContainsFunc(suspects, active); {
		left := time.Until(end)
		if !kclient.Sleep(ctx, min(left, watchInterval)) {
			return nil, ctx.Err()
		}
		if err := e.lookAgain(ctx, suspects, left); err != nil {
			return slices.DeleteFunc(suspects, active), err
		}
		if suspects = slices.DeleteFunc(suspects, (*suspect).cleared); left <= watchInterval {
			break
		}
	}
	return suspects, nil
}

// lookAgain drops the suspicions that no longer hold.
func (e *examiner) lookAgain(ctx context.Context, suspects []*suspect, left time.Duration) error {
	ctx, cancel := e.step(ctx, fmt.Sprintf("watching %s for progress, %s left", prose.Count(len(suspects), "group"), prose.Duration(left.Round(time.Second))))
	defer cancel()
	byName := make(map[string]*suspect)
	for _, s := range suspects {
		byName[s.Name] = s
	}
	groups, err := DescribeGroups(ctx, e.client, slices.Collect(maps.Keys(byName))...)
	if err = cmp.Or(err, readCommitted(ctx, e.client, groups)); err != nil {
		return err
	}
	for _, g := range groups {
		s, now := byName[g.Name], g.committed()
		s.Group, s.rebalancing = g, s.rebalancing && g.rebalancing()
		s.stalled = slices.DeleteFunc(s.stalled, func(p PartitionLag) bool {
			offset, ok := now[p.TopicPartition]
			return !ok || offset != *p.Committed
		})
	}
	return nil
}

// oldest returns the partition with the oldest unread record.
func oldest(partitions []PartitionLag) PartitionLag {
	return slices.MaxFunc(partitions, func(a, b PartitionLag) int { return cmp.Compare(*a.LagSeconds, *b.LagSeconds) })
}

func (p PartitionLag) ageText() string {
	return prose.Duration(time.Duration(*p.LagSeconds * float64(time.Second)))
}

func (s *suspect) stuck(watched time.Duration) Problem {
	group := prose.ShellWord(s.Name)
	if s.State == notReady {
		return s.notReadyProblem()
	}
	if s.rebalancing {
		return Problem{fmt.Sprintf("group %q has been rebalancing for the %v that it was watched (state %s)", s.Name, watched, s.State),
			"restart the member that does not rejoin or release its partitions; moldau group describe " + group + " lists the members"}
	}
	p := oldest(s.stalled)
	return Problem{
		fmt.Sprintf("group %q has committed nothing for %v in %s, although the record at offset %d of %s is %s old",
			s.Name, watched, prose.FirstNames(s.stalled), p.next(), p.TopicPartition, p.ageText()),
		fmt.Sprintf("check the log of client %q at %s, and restart it; to skip that record, stop the group's consumers and run moldau group reset %s %s:%d --to %d --yes",
			p.ClientID, p.Host, group, p.Topic, p.Partition, p.next()+1)}
}

func (s *suspect) behind() Problem {
	unread := fmt.Sprintf("unread records in %s that are up to %s old", prose.FirstNames(s.old), oldest(s.old).ageText())
	if s.Active() {
		return Problem{fmt.Sprintf("group %q is behind, with %s", s.Name, unread),
			"moldau group describe " + prose.ShellWord(s.Name) + " shows which members are behind, and moldau doctor whether they make progress"}
	}
	return Problem{fmt.Sprintf("group %q has no members, and %s", s.Name, unread),
		"start its consumers, or, if it is no longer needed, run moldau group rm " + prose.ShellWord(s.Name)}
}
