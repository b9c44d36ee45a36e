//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/nodes"
	"github.com/moldau/moldau/test/harness/proxy"
)

const linkName = "move"

// These are added to the first port, as in run.sh. A broker's id is added to the first two.
const (
	linkedPorts = 10
	proxyPorts  = 20
	targetPorts = 100
)

// stage is all that a run has.
type stage struct {
	moldau, kafka, dir string
	port               int
	duration           time.Duration
	seed               uint64

	source, target *side
	line           []*proxy.Proxy // to each broker of the source

	grown     atomic.Bool // the source has the partitions and topics that are added under load
	deletions deletions
	witnesses map[isolation]*witness
}

// A side is one of the two clusters.
type side struct {
	*nodes.Cluster
	name   string
	client *kgo.Client
	admin  *kadm.Client
}

func (s *stage) random(stream uint64) *rand.Rand { return rand.New(rand.NewPCG(s.seed, stream)) }

func (s *stage) address(offset int) string { return fmt.Sprintf("127.0.0.1:%d", s.port+offset) }

func (s *stage) start(ctx context.Context) error {
	s.target = &side{name: "target", Cluster: nodes.New(s.moldau, filepath.Join(s.dir, "target"), s.port+targetPorts)}
	s.source = &side{name: "source", Cluster: &nodes.Cluster{Port: s.port}}
	base := filepath.Join(s.dir, "source", "node{}")
	// Without the optimizing compiler, a broker that is killed every minute needs far less CPU.
	command := []string{"env", "KAFKA_HEAP=384M", "JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1", s.kafka, "java", "kafka.Kafka", base + ".properties"}
	for id := 1; id <= nodes.Count; id++ {
		n := nodes.FromCommand(id, command, base+".log")
		n.Data = strings.TrimSuffix(n.Log, ".log")
		s.source.Nodes = append(s.source.Nodes, n)
		p, err := proxy.New(s.address(proxyPorts+id), s.address(linkedPorts+id))
		if err != nil {
			return err
		}
		s.line = append(s.line, p)
	}
	if err := errors.Join(s.source.start(), s.target.start()); err != nil {
		return err
	}
	return errors.Join(s.source.awaitWhole(ctx), s.target.awaitWhole(ctx))
}

func (s *stage) close() {
	for _, w := range s.witnesses {
		w.client.Close()
	}
	s.source.KillAll()
	s.target.KillAll()
}

func (c *side) start() (err error) {
	for _, n := range c.Nodes {
		if err := n.Start(); err != nil {
			return err
		}
	}
	c.client, err = c.newClient()
	c.admin = kadm.NewClient(c.client)
	return err
}

func (c *side) newClient(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(slices.Concat([]kgo.Opt{
		kgo.SeedBrokers(strings.Split(c.Addresses(), ",")...),
		kgo.DisableClientMetrics(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(250 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 250 * time.Millisecond }),
		kgo.AlwaysRetryEOF(),
		kgo.UnknownTopicRetries(-1),
	}, opts)...)
}

// awaitWhole waits until all brokers respond, and all replicas are in sync.
func (c *side) awaitWhole(ctx context.Context) error {
	return await(ctx, "the "+c.name+" is whole", func(ctx context.Context) error {
		metadata, err := c.admin.Metadata(ctx)
		if err != nil {
			return err
		}
		if len(metadata.Brokers) != nodes.Count {
			return fmt.Errorf("it has %d brokers", len(metadata.Brokers))
		}
		metadata.Topics.EachPartition(func(p kadm.PartitionDetail) {
			if p.Leader < 0 || len(p.ISR) < len(p.Replicas) {
				err = fmt.Errorf("%s-%d has the leader %d, and %v in sync", p.Topic, p.Partition, p.Leader, p.ISR)
			}
		})
		if err != nil {
			return err
		}
		versions, err := c.admin.ApiVersions(ctx)
		versions.Each(func(v kadm.BrokerApiVersions) { err = errors.Join(err, v.Err) })
		return err
	})
}

// link runs a subcommand of moldau link against the target.
func (s *stage) link(ctx context.Context, verb string, args ...string) (string, error) {
	return output(ctx, s.moldau, slices.Concat([]string{"link", verb, linkName, "-b", s.target.Addresses()}, args)...)
}

// output returns what a program prints. If it fails, the error has all that it has printed.
func output(ctx context.Context, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var complaints bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w:\n%.3000s%.3000s", filepath.Base(program), strings.Join(args, " "), err, out, &complaints)
	}
	return string(out), nil
}
