package link

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

const (
	// stepTimeout bounds each step of a check, so that a broker that hangs leaves time for the next.
	stepTimeout = 15 * time.Second
	// findingsPerKind is how many topics get a finding of their own for the same matter.
	findingsPerKind = 20
)

// An inspection finds out what a link would copy. It changes nothing on either side.
type inspection struct {
	*call
	pair *pair.Pair
	// unreachable has the source's brokers that are not asked again. It is fixed after the first step.
	unreachable map[int32]bool

	mu struct {
		sync.Mutex // leaf; also guards call.outcome.Notes
		findings   []linkapi.Finding
		counts     map[findingKind]int
	}
}

// findingKind is a matter that many topics may have.
type findingKind struct {
	blocks bool
	more   string // what is said about the topics beyond findingsPerKind
}

func (c *call) check(ctx context.Context) error {
	ctx, cancel := context.WithDeadline(ctx, c.deadline)
	defer cancel()
	p, err := c.openChecked(ctx)
	if err != nil {
		return err
	}
	defer p.Close()
	in := &inspection{call: c, pair: p, unreachable: make(map[int32]bool)}
	in.mu.counts = make(map[findingKind]int)
	checked := &linkapi.Checked{SourceCluster: p.SourceCluster, Bytes: -1, BytesPerSecond: -1, EstimateMs: -1}
	err = in.run(ctx, checked)
	checked.Findings = in.findings()
	if err == nil {
		c.outcome.Checked = checked
		return nil
	}
	if len(checked.Findings) > 0 {
		return refused("%s; %s", causeOf(err), checked.Findings[0].Text)
	}
	return refused("%s", causeOf(err))
}

// openChecked returns the pair that OpCreate or OpSet would make of the command.
func (c *call) openChecked(ctx context.Context) (*pair.Pair, error) {
	if stored, ok := c.cfg.Image().Link(c.cmd.Name); ok {
		return c.reopen(ctx, stored)
	}
	if c.cmd.Spec == nil {
		_, err := c.runner(c.cmd.Name)
		return nil, cmp.Or(err, invalid("the command has no definition of the link"))
	}
	return c.open(ctx, "", *c.cmd.Spec, c.credentials(linkapi.Credentials{}))
}

func (in *inspection) run(ctx context.Context, checked *linkapi.Checked) error {
	followers, err := newFollowers(in.pair)
	if err != nil {
		return err
	}
	in.step(ctx, in.checkBrokers)
	_, topics, err := selectTopics(ctx, in.pair)
	if err != nil {
		return err
	}
	copies := in.checkPlan(makePlan(in.pair, in.cfg.Image(), topics))
	sources := make([]pair.SourceTopic, len(copies))
	for i, c := range copies {
		sources[i] = *c.source
	}
	var steps sync.WaitGroup
	defer steps.Wait()
	beside := func(step func(context.Context)) { steps.Go(func() { in.step(ctx, step) }) }
	beside(in.checkSelection)
	beside(in.checkUsers)
	beside(in.checkKerberos)
	beside(in.checkBrokerConfigs)
	beside(in.checkQuotas)
	beside(in.checkTokens)
	for _, f := range followers {
		beside(func(ctx context.Context) { in.add(f.Check(ctx, sources)...) })
	}
	logs := in.readLogs(ctx, copies)
	beside(func(ctx context.Context) { in.checkTransactions(ctx, logs) })
	in.estimate(ctx, logs, checked)
	return nil
}

func (in *inspection) step(ctx context.Context, run func(context.Context)) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	run(ctx)
}

func (in *inspection) add(findings ...linkapi.Finding) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.mu.findings = append(in.mu.findings, findings...)
}

func (in *inspection) warn(format string, args ...any) {
	in.add(linkapi.Finding{Text: fmt.Sprintf(format, args...)})
}

func (in *inspection) block(format string, args ...any) {
	in.add(linkapi.Finding{Blocks: true, Text: fmt.Sprintf(format, args...)})
}

// about adds a finding about a topic, unless too many have one of that kind.
func (in *inspection) about(topic string, kind findingKind, format string, args ...any) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.mu.counts[kind]++
	if in.mu.counts[kind] <= findingsPerKind {
		in.mu.findings = append(in.mu.findings, linkapi.Finding{Blocks: kind.blocks, Topic: topic, Text: fmt.Sprintf(format, args...)})
	}
}

// remark is call.note for steps that run side by side.
func (in *inspection) remark(format string, args ...any) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.note(format, args...)
}

// unchecked says that the absence of a finding means nothing.
func (in *inspection) unchecked(what string, cause error) {
	in.remark("The check could not find out %s: %s.", what, causeOf(cause))
}

// findings returns those that block first. The steps must have ended.
func (in *inspection) findings() []linkapi.Finding {
	for kind, count := range maps.Clone(in.mu.counts) {
		if count > findingsPerKind {
			in.add(linkapi.Finding{Blocks: kind.blocks, Text: kind.more + ": " + prose.Count(count-findingsPerKind, "more topic")})
		}
	}
	slices.SortFunc(in.mu.findings, func(a, b linkapi.Finding) int {
		switch {
		case a.Blocks == b.Blocks:
			return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Text, b.Text))
		case a.Blocks:
			return -1
		}
		return 1
	})
	return in.mu.findings
}
