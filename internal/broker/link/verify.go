package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/link/compare"
	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/broker/throttle"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// verifiedAtOnce is how many partitions all commands together compare at a time.
const verifiedAtOnce = 4

// A verification compares both sides of a link's topics. It has clients of its own, because it may outlast the runner.
type verification struct {
	*call
	pair   *pair.Pair
	topics []*verifiedTopic
}

type verifiedTopic struct {
	*metadata.Topic
	source pair.SourceTopic
	// unread is why the records are not compared at all.
	unread     string
	partitions []verifiedPartition
	shape      []string // the differences of partition counts, start offsets and configs
}

type verifiedPartition struct {
	// These are as of the beginning. The target's are listed first, so neither may be above the source's.
	start, end, sourceStart, sourceEnd ids.Offset

	compare.Result
	err error
}

func (c *call) verify(ctx context.Context) error {
	r, topics, err := c.chosen()
	if err != nil {
		return err
	}
	v := &verification{call: c}
	if v.pair, err = pair.Open(&c.cfg.Env, &r.defined); err != nil {
		return err
	}
	defer v.pair.Close()
	for _, t := range topics {
		v.topics = append(v.topics, &verifiedTopic{Topic: t})
	}
	if err := v.describe(ctx); err != nil {
		return fmt.Errorf("nothing is verified: %w", err)
	}
	v.listBounds(ctx)
	if err := v.compareRecords(ctx); err != nil {
		return fmt.Errorf("the verification was not finished: %w", err)
	}
	if err := v.compareShapes(ctx); err != nil {
		return fmt.Errorf("the verification was not finished: %w", err)
	}
	return v.report(ctx)
}

// describe reads the source's topics as they are now, and checks their identity.
func (v *verification) describe(ctx context.Context) error {
	names := make([]string, len(v.topics))
	for i, t := range v.topics {
		names[i] = t.Link.SourceName
	}
	ctx, err := v.pair.Current(ctx)
	if err != nil {
		return err
	}
	_, sources, err := v.pair.Locate(ctx, names)
	if err == nil {
		err = v.pair.Describe(ctx, sources)
	}
	if err != nil {
		return err
	}
	for _, t := range v.topics {
		t.source = pair.SourceTopic{Err: pair.ExplainTopicError(kerr.UnknownTopicOrPartition.Code, "")}
		byName := func(s pair.SourceTopic, name string) int { return cmp.Compare(s.Name, name) }
		if i, ok := slices.BinarySearchFunc(sources, t.Link.SourceName, byName); ok {
			t.source = sources[i]
		}
		switch {
		case t.source.Err != nil:
			t.unread = "it cannot be compared: " + t.source.Err.Error()
		case !t.Link.SourceID.IsZero() && t.source.ID != t.Link.SourceID:
			t.unread = "the source's topic was deleted and created again, so it is not the one that was copied"
		case t.Link.State == metadata.LinkReversing:
			t.unread = "it cannot be compared while it is being reversed; finish moldau link reverse first"
		}
	}
	return nil
}

// listBounds fixes what is compared. It tries again while a partition has no leader.
func (v *verification) listBounds(ctx context.Context) {
	var ours, theirs []ids.TopicPartition
	for _, t := range v.topics {
		if t.unread != "" {
			continue
		}
		t.partitions = make([]verifiedPartition, min(len(t.Partitions), len(t.source.Partitions)))
		for i := range t.partitions {
			ours = append(ours, t.target(i))
			theirs = append(theirs, sourcePartition(t.Topic, i))
		}
	}
	_ = v.poll(ctx, func() (passing error) { // each partition keeps its own error
		starts := pair.ListOffsets(ctx, v.pair.Target, ours, pair.Start)
		ends := pair.ListOffsets(ctx, v.pair.Target, ours, pair.End)
		sourceStarts := pair.ListOffsets(ctx, v.pair.Source, theirs, pair.Start)
		sourceEnds := pair.ListOffsets(ctx, v.pair.Source, theirs, pair.End)
		for _, t := range v.topics {
			for i := range t.partitions {
				here, there := t.target(i), sourcePartition(t.Topic, i)
				p := &t.partitions[i]
				p.start, p.end = starts[here].Offset, ends[here].Offset
				p.sourceStart, p.sourceEnd = sourceStarts[there].Offset, sourceEnds[there].Offset
				p.err = cmp.Or(starts[here].Err, ends[here].Err, sourceStarts[there].Err, sourceEnds[there].Err)
				if !t.Link.ReadOnly() {
					p.end = t.Link.Partition(int32(i)).End
				}
				if !errors.Is(p.err, kerr.TopicAuthorizationFailed) {
					passing = cmp.Or(passing, p.err)
				}
			}
		}
		return passing
	})
}

func (t *verifiedTopic) target(number int) ids.TopicPartition {
	return ids.TopicPartition{Topic: t.Name, Partition: int32(number)}
}

// compareRecords fails only if the client leaves, or the source is lost as a whole.
func (v *verification) compareRecords(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var workers sync.WaitGroup
	for _, t := range v.topics {
		for i := range t.partitions {
			p := &t.partitions[i]
			if p.err != nil || p.end == 0 {
				continue
			}
			select {
			case v.verifying <- struct{}{}:
			case <-ctx.Done():
				continue
			}
			workers.Go(func() {
				defer func() { <-v.verifying }()
				if p.err = v.comparePartition(ctx, t, int32(i)); p.err == nil {
					return
				}
				if err := v.pair.CheckSource(ctx); err != nil {
					cancel(err)
				}
			})
		}
	}
	workers.Wait()
	return context.Cause(ctx)
}

func (v *verification) comparePartition(ctx context.Context, t *verifiedTopic, number int32) (err error) {
	p := &t.partitions[number]
	stored := t.Link.Partition(number)
	policies := t.source.Config("cleanup.policy") + v.configsHere(t.Name)["cleanup.policy"]
	both := compare.Open(v.pair, t.Topic, number, v.limiter)
	p.Result, err = both.Compare(ctx, compare.Range{
		Start:     max(p.start, p.sourceStart),
		End:       min(p.end, p.sourceEnd),
		Compacted: strings.Contains(policies, "compact") || stored.Compacted > 0 || stored.Doubted > 0,
		Copying:   v.copies(t.ID),
		Diverged:  !t.Link.ReadOnly(),
	})
	if err != nil || !t.Link.ReadOnly() {
		return err
	}
	stuck, err := both.PurgedMarker(ctx, v.copies(t.ID))
	if stuck != "" {
		p.Differences = append(p.Differences, stuck)
	}
	return err
}

// limiter is the compare.Gate that shares the throttle with the copier, as it is set now.
func (v *verification) limiter() (*throttle.Limiter, error) {
	r := v.runners()[v.pair.Name]
	if r == nil {
		return nil, fmt.Errorf("link %q has been removed", v.pair.Name)
	}
	return r.copier.Limiter(), nil
}

// copies reports whether a topic is following its source now.
func (v *verification) copies(topic ids.TopicID) bool {
	img := v.cfg.Image()
	l, linked := img.Link(v.pair.Name)
	t, exists := img.TopicByID(topic)
	return linked && exists && !l.Paused && t.Link.State.Copies()
}

// report sets the outcome. What could not be read is listed as a difference.
func (v *verification) report(ctx context.Context) error {
	v.outcome.Verified = &linkapi.Verification{Topics: []linkapi.VerifiedTopic{}}
	for _, t := range v.topics {
		out := linkapi.VerifiedTopic{Name: t.Name, Differences: t.shape}
		if t.unread != "" {
			out.Differences = append(out.Differences, t.unread)
		}
		for i := range t.partitions {
			t.partitions[i].addTo(&out, i)
			if t.partitions[i].Undecided {
				v.note("Partition %d of %s has a key that is gone on one side, and that an open transaction deletes on the other; "+
					"verify again once that has ended.", i, t.Name)
			}
		}
		v.outcome.Verified.Topics = append(v.outcome.Verified.Topics, out)
	}
	if len(v.cmd.Topics) > 0 {
		return nil
	}
	r, err := v.runner(v.pair.Name)
	if err != nil {
		return err
	}
	if r.state() == linkapi.LinkEnded {
		v.note("The link has ended, so groups, ACLs and schemas were not compared.")
		return nil
	}
	rest := &v.outcome.Verified.Differences
	for _, t := range r.surveyed().skipped {
		if !t.Loop {
			*rest = append(*rest, fmt.Sprintf("Topic %s is not copied: %s.", t.SourceName, t.Cause))
		}
	}
	if ctx, err = r.Current(ctx); err != nil {
		return fmt.Errorf("the verification was not finished: %w", err)
	}
	for _, f := range r.followers {
		*rest = append(*rest, f.Verify(ctx)...)
	}
	return ctx.Err()
}

func (p *verifiedPartition) addTo(out *linkapi.VerifiedTopic, number int) {
	out.Records += p.Records
	out.Bytes += p.Bytes
	out.Compacted += p.Compacted
	out.Differences = append(out.Differences, p.Differences...)
	switch {
	case p.err != nil:
		out.Differences = append(out.Differences, fmt.Sprintf("partition %d cannot be compared: %v", number, p.err))
	case p.end > p.sourceEnd:
		out.Differences = append(out.Differences, fmt.Sprintf("partition %d was copied up to offset %d, but ends at %d on the source", number, p.end, p.sourceEnd))
	default:
		out.Behind += int64(p.sourceEnd - max(p.end, p.sourceStart))
	}
}
