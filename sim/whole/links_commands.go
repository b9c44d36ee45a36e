package whole

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

const (
	linkName = "standby"
	// commandTimeout is what a command may wait for. The operator waits longer, since that does not bound its requests.
	commandTimeout  = 4 * time.Second
	commandPatience = 20 * time.Second
	// uncuttableAdvice ends the problem of a topic that a reversal cannot cut.
	uncuttableAdvice = "what the source lacks is saved, so delete the topic here"
)

var (
	overrunCause    = regexp.MustCompile(`^the source has deleted offsets \d+ to (\d+) of partition 0 before they were copied`)
	goneKeyCause    = regexp.MustCompile(`^partition 0 has a key at offset (\d+) that is live .* a record that the failover lost`)
	savedNote       = regexp.MustCompile(`(?m)^An earlier run has saved records of topic \S+ in (\S+)\.$`)
	partitionsCause = regexp.MustCompile(`^it has (\d+) partitions, .* add partitions there first`)
)

// operate runs requests of the operator against a site.
func (s *linkSite) operate(limit time.Duration, requests func(context.Context, *kgo.Client) error) error {
	cl := s.client(s.operator)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return requests(ctx, cl)
}

// command sends a command to any broker of the standby.
func (w *linksWorld) command(cmd linkapi.Command) (outcome linkapi.Outcome, err error) {
	cmd.Name = linkName
	cmd.TimeoutMs = commandTimeout.Milliseconds()
	err = w.standby.operate(commandPatience, func(ctx context.Context, cl *kgo.Client) (err error) {
		outcome, err = admin.SendLinkCommand(ctx, pick(w.rng, cl.SeedBrokers()...), cmd)
		return err
	})
	if cmd.Op != linkapi.OpStatus || err != nil {
		w.trace.add("operator: %s on %s: %v; ended %+v, reversed %+v", cmd.Op, w.standby.name, err, outcome.Ended, outcome.Reversed)
	}
	return outcome, err
}

// carryOut repeats an attempt at a command until it succeeds. The first ones may be interrupted.
func (w *linksWorld) carryOut(op linkapi.Op, attempt func() error) error {
	interruptions := pick(w.rng, 0, 0, 1, 2)
	w.trace.add("operator: BEGINS %s on %s", op, w.standby.name)
	return w.insist(fmt.Sprintf("%s on %s", op, w.standby.name), func() error {
		if interruptions--; interruptions >= 0 {
			defer w.interrupt()()
		}
		return attempt()
	})
}

// spec defines the standby's link. It selects the topics with saved records too.
func (w *linksWorld) spec() *linkapi.Spec {
	all := linkapi.All()
	spec := &linkapi.Spec{Topics: all, Configs: all, Groups: all, Replicas: int(w.standby.replicas), Connections: 1}
	for _, n := range w.primary.nodes {
		spec.Source = append(spec.Source, n.address())
	}
	spec.TopicConfigs = map[string]string{"min.insync.replicas": fmt.Sprint(max(1, w.standby.replicas-1))}
	if w.standby.tiered {
		spec.TopicConfigs["remote.storage.enable"] = "true"
		spec.TopicConfigs["local.retention.ms"] = "2000"
	}
	return spec
}

func (w *linksWorld) link() error {
	w.standby.informed = true
	return w.carryOut(linkapi.OpCreate, func() error {
		if _, err := w.command(linkapi.Command{Op: linkapi.OpCreate, Spec: w.spec()}); !errors.Is(err, kerr.DuplicateResource) {
			return err
		}
		return nil
	})
}

// tend returns nil if the standby has every topic and none has stopped. It deletes one that has stopped for a
// real cause, and fails the world for any other.
func (w *linksWorld) tend() error {
	outcome, err := w.command(linkapi.Command{Op: linkapi.OpStatus})
	if err != nil {
		return err
	}
	status := outcome.Links[0]
	for _, t := range status.Topics {
		if t.State != linkapi.Stopped {
			continue
		}
		if !w.isRealCause(t) {
			w.standby.failf("topic %s has stopped on %s without a real cause: %s", t.Name, w.standby.name, t.Problem)
		}
		return cmp.Or(w.deleteCopy(t.Name), fmt.Errorf("topic %s has stopped: %s", t.Name, t.Problem))
	}
	for _, t := range linkedTopics {
		if !slices.ContainsFunc(status.Topics, func(copied linkapi.TopicStatus) bool { return copied.Name == t.name }) {
			return fmt.Errorf("topic %s is not copied: %s %+v", t.name, status.Problem, status.Skipped)
		}
	}
	return nil
}

func (w *linksWorld) isRealCause(t linkapi.TopicStatus) bool {
	if found := goneKeyCause.FindStringSubmatch(t.Problem); found != nil {
		offset, _ := strconv.ParseInt(found[1], 10, 64)
		return w.ledger.isReplacedByLost(address{partitionName: partitionName{topic: t.Name}, offset: offset})
	}
	found := overrunCause.FindStringSubmatch(t.Problem)
	if found == nil {
		return false
	}
	last, _ := strconv.ParseInt(found[1], 10, 64)
	return t.Name == trimmedTopic.name && last < w.ledger.trimmedMost()
}

// deleteCopy returns once a topic of the standby is known to be deleted. It names the id, so that a late request
// cannot delete the next copy.
func (w *linksWorld) deleteCopy(name string) error {
	s := w.standby
	return s.operate(patience, func(ctx context.Context, cl *kgo.Client) error {
		topics, err := admin.FetchTopics(ctx, cl, []string{name})
		if err == nil {
			err = kerr.ErrorForCode(topics[0].ErrorCode)
		}
		if err != nil {
			return err
		}
		s.deleted[topics[0].TopicID] = true
		req := kmsg.NewPtrDeleteTopicsRequest()
		req.Topics = []kmsg.DeleteTopicsRequestTopic{{TopicID: topics[0].TopicID}}
		resp, err := req.RequestWith(ctx, cl)
		if err == nil {
			err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
		}
		w.trace.add("operator: deletes %s on %s: %v", name, s.name, err)
		return err
	})
}

// failOver returns how many partitions ordersTopic has then.
func (w *linksWorld) failOver() (partitions int32, err error) {
	w.beginOutage()
	var outcome linkapi.Outcome
	err = w.carryOut(linkapi.OpFailover, func() (err error) {
		outcome, err = w.command(linkapi.Command{Op: linkapi.OpFailover})
		return err
	})
	ends := map[partitionName]linkapi.EndedPartition{}
	aborted := int32(0)
	for _, t := range outcome.Ended {
		for _, p := range t.Partitions {
			ends[partitionName{topic: t.Name, number: p.Partition}] = p
			aborted += p.Aborted
		}
		if t.Name == ordersTopic.name {
			partitions = int32(len(t.Partitions))
		}
	}
	w.coverage.count(coveredFailovers)
	w.coverage[coveredAborting].Add(int64(min(aborted, 1)))
	w.ledger.endTerm(handover{from: w.primary, ends: ends})
	return partitions, err
}

// promote is failOver for a planned change. Sometimes the producers leave only after it has begun.
func (w *linksWorld) promote() (partitions int32, err error) {
	old := w.load
	old.stopChores()
	if w.rng.IntN(4) > 0 {
		old.stop()
	}
	defer time.AfterFunc(between(w.rng, 0, 2*time.Second), old.endWriters).Stop()
	asked := time.Now()
	quiet := pick[int64](w.rng, 0, 300)
	err = w.carryOut(linkapi.OpPromote, func() error {
		_, err := w.command(linkapi.Command{Op: linkapi.OpPromote, QuietMs: quiet})
		if err != nil {
			return errors.Join(err, w.tend())
		}
		return nil
	})
	w.coverage.count(coveredPromotions)
	w.ledger.endTerm(handover{from: w.primary, promoted: asked})
	return old.orders.Load().partitions, err
}

// reverse makes the standby follow, and does what the command advises.
func (w *linksWorld) reverse() error {
	w.standby.informed = false
	reports := map[string]linkapi.ReversedTopic{}
	err := w.carryOut(linkapi.OpReverse, func() error {
		outcome, err := w.command(linkapi.Command{Op: linkapi.OpReverse, Spec: w.spec()})
		for _, found := range savedNote.FindAllStringSubmatch(strings.Join(outcome.Notes, "\n"), -1) {
			w.ledger.noteSaved(found[1])
		}
		for _, t := range outcome.Reversed {
			w.ledger.noteSaved(t.SavedTopic)
			if t.Partitions != nil {
				reports[t.Name] = t
			}
			err = errors.Join(err, w.followAdvice(t))
		}
		if err != nil && strings.Contains(err.Error(), "no topic of the source was copied") && len(reports) >= len(linkedTopics) {
			return nil // all had to be deleted
		}
		return err
	})
	w.countReversal(reports)
	return err
}

func (w *linksWorld) followAdvice(t linkapi.ReversedTopic) error {
	if strings.Contains(t.Problem, uncuttableAdvice) {
		if t.Name == ordersTopic.name && !w.standby.tiered {
			w.standby.failf("topic %s is not compacted, trimmed or tiered on %s, and yet: %s", t.Name, w.standby.name, t.Problem)
		}
		return w.deleteCopy(t.Name)
	}
	found := partitionsCause.FindStringSubmatch(t.Problem)
	if found == nil {
		return nil
	}
	count, _ := strconv.Atoi(found[1])
	return w.primary.operate(patience, func(ctx context.Context, cl *kgo.Client) error {
		grown, err := kadm.NewClient(cl).UpdatePartitions(ctx, count, t.Name)
		return cmp.Or(err, grown.Error())
	})
}

func (w *linksWorld) countReversal(reports map[string]linkapi.ReversedTopic) {
	var cut, saved int64
	for _, t := range reports {
		if strings.Contains(t.Problem, uncuttableAdvice) {
			w.coverage.count(coveredUncuttable)
		} else if slices.ContainsFunc(t.Partitions, func(p linkapi.ReversedPartition) bool { return p.Diverges < p.End }) {
			cut = 1
		}
		saved += t.Saved
	}
	w.coverage[coveredCuts].Add(cut)
	w.coverage[coveredSavings].Add(min(saved, 1))
}
