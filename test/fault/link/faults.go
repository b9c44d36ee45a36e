//go:build linux

package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/moldau/moldau/test/harness/nodes"
	"github.com/moldau/moldau/test/harness/proxy"
)

// usualDelay is that of each direction of the line between the faults.
const usualDelay = 10 * time.Millisecond

// about returns between a half and one and a half times d.
func about(dice *rand.Rand, d time.Duration) time.Duration {
	return d/2 + time.Duration(dice.Int64N(int64(d)))
}

// killSource kills one broker at a time, so that Kafka itself loses nothing.
func (s *stage) killSource(ctx, lasting context.Context) error {
	dice := s.random(1)
	for turn := dice.IntN(nodes.Count); sleep(lasting, about(dice, 20*time.Second)); turn++ {
		if err := s.source.crash(ctx, about(dice, 4*time.Second), s.source.Nodes[turn%nodes.Count]); err != nil {
			return err
		}
	}
	return nil
}

// killTarget kills each node in turn, and then all.
func (s *stage) killTarget(ctx, lasting context.Context) error {
	dice := s.random(2)
	for turn := 0; sleep(lasting, about(dice, 12*time.Second)); turn++ {
		victims := s.target.Nodes
		if i := turn % (nodes.Count + 1); i < nodes.Count {
			victims = victims[i : i+1]
		}
		if err := s.target.crash(ctx, about(dice, 4*time.Second), victims...); err != nil {
			return err
		}
	}
	return nil
}

func (c *side) crash(ctx context.Context, down time.Duration, victims ...*nodes.Node) error {
	for _, n := range victims {
		if n.Ended() {
			return errors.New("a node has ended by itself; see " + n.Log)
		}
		say("%s: killing node %d for %v", c.name, n.ID, down.Round(time.Second))
		n.Kill()
	}
	sleep(ctx, down)
	for _, n := range victims {
		if err := n.Start(); err != nil {
			return err
		}
	}
	return c.awaitWhole(ctx)
}

// A lineFault is what happens to the proxies.
type lineFault struct {
	name       string
	single     bool // it hits the line to one broker
	begin, end func(*proxy.Proxy)
	lasts      time.Duration
}

func delayBy(d time.Duration) func(*proxy.Proxy) { return func(p *proxy.Proxy) { p.Delay(d) } }

// The short ones come first, so that the purged topics see some before they have a reason to stop.
var lineFaults = []lineFault{
	{name: "delayed by 300 ms each way", begin: delayBy(300 * time.Millisecond), end: delayBy(usualDelay), lasts: 15 * time.Second},
	{name: "reset", begin: (*proxy.Proxy).Refuse, end: (*proxy.Proxy).Mend},
	{name: "cut to one broker", single: true, begin: (*proxy.Proxy).Refuse, end: (*proxy.Proxy).Mend, lasts: 8 * time.Second},
	{name: "a black hole that leaves its connections silent", begin: (*proxy.Proxy).Swallow, end: (*proxy.Proxy).Mend, lasts: 3 * time.Second},
	{name: "delayed by 1 s each way", begin: delayBy(time.Second), end: delayBy(usualDelay), lasts: 12 * time.Second},
	{name: "cut", begin: (*proxy.Proxy).Refuse, end: (*proxy.Proxy).Mend, lasts: 12 * time.Second},
	{name: "a black hole to one broker", single: true, begin: (*proxy.Proxy).Swallow, end: (*proxy.Proxy).Reset, lasts: 10 * time.Second},
	{name: "a black hole", begin: (*proxy.Proxy).Swallow, end: (*proxy.Proxy).Reset, lasts: 25 * time.Second},
}

func (s *stage) breakLine(_, lasting context.Context) error {
	dice := s.random(3)
	for turn := 0; sleep(lasting, about(dice, 15*time.Second)); turn++ {
		fault := lineFaults[turn%len(lineFaults)]
		hit := s.line
		if fault.single {
			hit = hit[dice.IntN(len(hit)):][:1]
		}
		say("line: %s, for %v", fault.name, fault.lasts)
		each(hit, fault.begin)
		sleep(lasting, fault.lasts)
		each(hit, fault.end)
	}
	return nil
}

func each(proxies []*proxy.Proxy, do func(*proxy.Proxy)) {
	for _, p := range proxies {
		do(p)
	}
}
