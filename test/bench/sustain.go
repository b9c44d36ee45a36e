package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/bench/internal/measure"
	"github.com/moldau/moldau/test/bench/internal/sustained"
)

const (
	sustainRecordSize = 1024

	// Both count from the end of a step.
	sendGrace  = 3 * time.Second  // overdue batches are still sent
	drainLimit = 40 * time.Second // responses and consumers are awaited; above a request's timeout
)

// sustain is one step of the sustained benchmark. README.md describes the method.
type sustain struct {
	*config
	step             sustained.Step
	conns, perBatch  int
	leadIn, duration time.Duration
	fillMB           float64
	stagger          bool
	dir, timeline    string
	cold, moved      string
	coldMBs          float64

	admin     *kadm.Client
	ledger    *sustained.Ledger
	producers []*pacedProducer
	tails     []*tail
	start     time.Time // also marks this step's batches
}

func (s *sustain) flags() {
	s.StringVar(&s.step.Scenario, "scenario", "", "a label for the report")
	s.StringVar(&s.step.Side, "side", "moldau", "a label for the report: moldau or kafka")
	s.StringVar(&s.step.Name, "step", "", "a label for the report")
	s.Float64Var(&s.step.Offered, "rate", 0, "offered MB/s; 0 saturates")
	s.IntVar(&s.conns, "conns", 4, "producers for each broker, and as many consumers if it leads enough partitions")
	s.IntVar(&s.perBatch, "records", 64, "records of 1 KiB in a batch")
	s.DurationVar(&s.leadIn, "lead-in", 0, "how long the load runs before it is measured")
	s.DurationVar(&s.duration, "duration", 15*time.Second, "how long it is measured")
	s.Float64Var(&s.fillMB, "fill", 0, "end after so many MB, and fail if -duration ends first")
	s.BoolVar(&s.stagger, "stagger", false, "give the partitions from nothing to twice their share, so that they later roll at different times")
	s.StringVar(&s.dir, "dir", os.TempDir(), "a directory on the brokers' disk")
	s.StringVar(&s.timeline, "timeline", os.DevNull, "the file that gets a JSON line for every 100 ms")
	s.StringVar(&s.cold, "cold", "", "a topic of one partition to read from its start meanwhile")
	s.Float64Var(&s.coldMBs, "cold-rate", 50, "MB/s of that reader")
	s.StringVar(&s.moved, "move", "", "a topic of one partition and one replica to move to another broker meanwhile")
}

func runSustain(args []string) error {
	s := &sustain{config: newConfig("sustain")}
	s.flags()
	ctx, cancel, err := s.parse(args)
	if err != nil {
		return err
	}
	defer cancel()
	if s.conns < 1 || s.perBatch < 1 || s.replication < 1 || s.duration <= 0 || s.coldMBs <= 0 || s.step.Offered < 0 {
		return errors.New("-conns, -records, -rf, -duration and -cold-rate must be above 0, and -rate at least 0")
	}
	cl, err := s.client(kgo.MetadataMinAge(movePoll))
	if err != nil {
		return err
	}
	defer cl.Close()
	s.admin = kadm.NewClient(cl)
	s.step.Replicas = s.replication
	s.ledger = sustained.NewLedger(s.batchBytes(), s.leadIn)
	if err := s.measure(ctx); err != nil {
		return err
	}
	if err := json.NewEncoder(os.Stdout).Encode(s.step); err != nil {
		return err
	}
	if s.step.Unconsumed > 0 && len(s.step.Errors) == 0 {
		return errors.New(s.step.Problem)
	}
	if s.fillMB > 0 && !s.filled() {
		return fmt.Errorf("wrote %.0f of %.0f MB; %s", s.step.MB, s.fillMB, s.step.Problem)
	}
	return nil
}

func (s *sustain) batchBytes() int    { return s.perBatch * sustainRecordSize }
func (s *sustain) now() time.Duration { return time.Since(s.start) }
func (s *sustain) end() time.Duration { return s.leadIn + s.duration }

func (s *sustain) filled() bool {
	return s.fillMB > 0 && float64(s.ledger.AckedBytes()) >= s.fillMB*1e6
}

func (s *sustain) measure(ctx context.Context) error {
	if _, err := s.ensureTopic(ctx); err != nil {
		return err
	}
	first, next, err := s.bounds(ctx)
	if err != nil {
		return err
	}
	disk, err := measure.DiskStatFile(s.dir)
	if err != nil {
		return err
	}
	connected, hangUp := context.WithCancel(ctx)
	defer hangUp()
	if err := s.connect(connected, next); err != nil {
		return err
	}
	// Idle threads would spin on the cores that the brokers need.
	runtime.GOMAXPROCS(max(1, runtime.NumCPU()/2))
	debug.SetGCPercent(400)
	s.start = time.Now()
	samples := make(chan []sustained.Sample, 1)
	go func() { samples <- s.sample(connected, disk) }()
	s.load(connected, hangUp)
	if err := s.judge(<-samples); err != nil {
		return err
	}
	kept, _, err := s.bounds(ctx)
	for partition, offset := range kept {
		s.step.Deleted += float64(offset-first[partition]) * sustainRecordSize / 1e6
	}
	return err
}

// load runs the clients until they are done, one of them fails, or drainLimit has passed.
func (s *sustain) load(ctx context.Context, hangUp func()) {
	check := func(err error) {
		if err != nil && ctx.Err() == nil {
			s.ledger.Failed(err)
			hangUp()
		}
	}
	var producers, others sync.WaitGroup
	for _, p := range s.producers {
		producers.Go(func() { check(p.send(ctx)) })
		producers.Go(func() { check(p.receive()) })
	}
	for _, t := range s.tails {
		others.Go(func() { check(t.follow()) })
	}
	producers.Go(func() { check(s.disturb(ctx)) })
	producers.Go(func() { check(s.changeMetadata(ctx)) })
	sending, sent := context.WithCancel(ctx)
	others.Go(func() {
		if sleep(sending, s.end()+drainLimit) == nil {
			check(fmt.Errorf("no response %v after the end", drainLimit))
		}
	})
	others.Go(func() { s.meterWindow(sending) })
	producers.Wait()
	sent()
	for s.ledger.LagBytes() > 0 && s.now() < s.end()+drainLimit && ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
	hangUp()
	others.Wait()
}

// meterWindow takes throughput and CPU time from the lead-in to the end of the step or of ctx.
func (s *sustain) meterWindow(ctx context.Context) {
	if sleep(ctx, s.leadIn-s.now()) != nil {
		return
	}
	before := s.ledger.AckedBytes()
	meter := s.meter()
	_ = sleep(ctx, s.end()-s.now()) // a fill ends early
	bytes := s.ledger.AckedBytes() - before
	s.step.Result = *meter.Finish(bytes/sustainRecordSize, bytes)
}
