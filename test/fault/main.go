//go:build linux

// Command fault drives a cluster of three nodes through faults while clients write and read, and judges what was promised.
//
//	fault -moldau bin/moldau -dir DIR -port 21300 -seed 1 -seconds 120
//	fault -moldau bin/moldau -dir DIR -port 21300 -seed 1 -schedules 100 -results FILE
//	fault -moldau bin/moldau -dir DIR -port 21300 -rounds 3 -with 'java=java -cp CP Rolling'
//	fault -moldau bin/moldau -dir DIR -port 21300 -transactions 10m
//
// DIR holds node1.properties to node3.properties. Idempotent producers write with acks=all to a topic of three replicas, of which
// two have to be in sync; groups consume and commit; a reader reads everything. Each scenario has a new cluster and a part of
// the time, each schedule a new cluster and a minute. At its end the cluster has to get well, package history judges what the clients
// have recorded, and the three data directories have to hold the same bytes. The first scenario that fails ends the run and leaves
// its data. A schedule that fails is noted in FILE, and leaves its data beside FILE.
//
// With -rounds brokers are restarted in turn under applications of several clients (rolling.sh), which say what they are told.
// With -roll they run while moldau cluster roll restarts five nodes, and a disk is drained (roll.sh).
//
// With -transactions a read-process-write pipeline runs while brokers and processors are killed (transactions.sh).
// With -growth it runs beside the applications while one node grows to five and shrinks to three (growth.sh).
//
// With -sites the nodes are three sites that are lost one at a time (sites.sh).
//
// With -tiered a topic is read from the bucket while brokers and the S3 server are killed (tiered.sh).
// With -small-disk one node takes a tiered topic of ten times the size of its disk (small_disk.sh).
// With -filling-disk one of three small disks fills up (filling_disk.sh).
//
// With -slips an operator's slips happen to clusters of up to six nodes (slips.sh).
//
// With -isolated the process has network, mount and process namespaces of its own: run.sh sees to that. Without it faults of links are
// not run.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"time"
)

// options are the flags that choose what is run.
type options struct {
	isolated, growth, roll, sites, smallDisk bool
	fillingDisk                              int
	seed                                     uint64
	seconds, schedules, rounds, slipSeeds    int
	only, results                            string
	between, transactions, tiered, limit     time.Duration
	with                                     []string
	application, rackConsumer, tieredReader  bool
	processor                                int
}

// optionsFromFlags returns options that flag.Parse fills.
func optionsFromFlags() *options {
	o := &options{}
	flag.BoolVar(&o.isolated, "isolated", false, "the process has namespaces of its own")
	flag.Uint64Var(&o.seed, "seed", 1, "of which nodes fail and when; of the first schedule")
	flag.IntVar(&o.seconds, "seconds", 120, "how long faults happen, all scenarios together")
	flag.StringVar(&o.only, "scenarios", "", "comma-separated names of those to run; all if empty")
	flag.IntVar(&o.schedules, "schedules", 0, "run so many schedules, and no scenario")
	flag.StringVar(&o.results, "results", "", "the file with a line for each schedule that was run")
	flag.IntVar(&o.rounds, "rounds", 0, "restart all brokers in turn so many times under applications, and run no scenario")
	flag.DurationVar(&o.between, "pause", 0, "how long the cluster is left alone between two of these restarts")
	flag.BoolVar(&o.application, "application", false, "be an application of franz-go; BOOTSTRAP TOPIC PARTITIONS RATE")
	flag.DurationVar(&o.transactions, "transactions", 0, "kill brokers and transactional processors for this long, and run no scenario; extends -limit")
	flag.BoolVar(&o.growth, "growth", false, "add and remove nodes under the transactional pipeline and the applications, and run no scenario")
	flag.BoolVar(&o.roll, "roll", false, "roll five nodes and drain a disk under the applications, and run no scenario")
	flag.BoolVar(&o.sites, "sites", false, "lose each of three distant sites, with the consumers of -with, and run no scenario")
	flag.IntVar(&o.slipSeeds, "slips", 0, "play the operator's slips of so many seeds, and run no scenario; -scenarios selects slips")
	flag.BoolVar(&o.rackConsumer, "rack-consumer", false, "be the franz-go consumer of -sites; BOOTSTRAP TOPIC RACK")
	flag.IntVar(&o.processor, "processor", -1, "be the transactional processor with this number; BOOTSTRAP")
	flag.DurationVar(&o.tiered, "tiered", 0, "kill brokers and the S3 server for this long under the readers of -with, and run no scenario; extends -limit; S3-COMMAND...")
	flag.BoolVar(&o.tieredReader, "tiered-reader", false, "be the franz-go reader of -tiered; BOOTSTRAP TOPIC")
	flag.BoolVar(&o.smallDisk, "small-disk", false, "write ten times the size of node 1's file system to a tiered topic, and run no scenario")
	flag.IntVar(&o.fillingDisk, "filling-disk", 0, "on so many brokers, fill one of three disks with what the argument names, records or file, and run no scenario")
	flag.Func("with", "one more application, NAME=COMMAND", func(c string) error {
		o.with = append(o.with, c)
		return nil
	})
	flag.DurationVar(&o.limit, "limit", 30*time.Minute, "give up after this long; begin no further schedule where it might take longer")
	return o
}

func main() {
	s, o := stageFromFlags(), optionsFromFlags()
	flag.Parse()
	switch {
	case o.application:
		exitOn(runApplication(flag.Args()))
	case o.rackConsumer:
		exitOn(runRackConsumer(flag.Args()))
	case o.tieredReader:
		exitOn(runTieredReader(flag.Args()))
	case o.processor >= 0:
		exitOn(runProcessor(o.processor, flag.Arg(0), o.seed))
	default:
		s.runSuite(o)
	}
}

// runSuite runs what the options choose, and exits if that fails.
func (s *stage) runSuite(o *options) {
	ctx, cancel := context.WithTimeout(context.Background(), o.limit+o.transactions+o.tiered)
	defer cancel()
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt)
	defer stop()
	exitOn(s.prepare(o.isolated))
	switch {
	case o.slipSeeds > 0:
		exitOn(s.playSlips(ctx, o.seed, o.slipSeeds, o.only))
	case o.growth:
		apps, err := applications(o.with)
		exitOn(err)
		exitOn(s.growth(ctx, o.seed, o.limit, apps))
	case o.transactions > 0:
		exitOn(s.transactions(ctx, o.seed, o.transactions))
		fmt.Println("ok: the output equals the input, once and in order per key")
	case o.tiered > 0:
		exitOn(s.tiered(ctx, o.seed, o.tiered, o.with, flag.Args()))
		fmt.Println("ok: every client read what was committed, once and in order")
	case o.fillingDisk > 0:
		exitOn(s.fillingDisk(ctx, o.fillingDisk, flag.Arg(0) == "file"))
	case o.smallDisk:
		exitOn(s.smallDisk(ctx))
	case o.sites:
		exitOn(s.sites(ctx, o.seed, o.with))
	case o.roll:
		apps, err := applications(o.with)
		exitOn(err)
		os.Exit(s.rollAndDrain(ctx, apps))
	case o.rounds > 0:
		apps, err := applications(o.with)
		exitOn(err)
		os.Exit(s.rolling(ctx, o.rounds, o.between, apps))
	case o.schedules > 0:
		os.Exit(s.random(ctx, o.seed, o.schedules, o.results))
	default:
		os.Exit(s.each(ctx, o.seed, time.Duration(o.seconds)*time.Second, o.only))
	}
}

// stageFromFlags returns a stage that flag.Parse fills.
func stageFromFlags() *stage {
	s := &stage{}
	flag.StringVar(&s.moldau, "moldau", "bin/moldau", "the program")
	flag.StringVar(&s.faulty, "faulty", "", "the program, built with -tags fault; without it disks neither fail nor are slow")
	flag.StringVar(&s.dir, "dir", "", "the directory with the properties, where data, logs and histories go too")
	flag.IntVar(&s.port, "port", 19392, "the first port, below the ephemeral range")
	flag.StringVar(&s.commit, "commit", "", "what the program was built from, for the results of schedules")
	return s
}

func exitOn(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "fault:", err)
		os.Exit(1)
	}
}

// each runs scenarios and returns the status to end with.
func (s *stage) each(ctx context.Context, seed uint64, d time.Duration, only string) int {
	chosen := slices.Clone(scenarios)
	if only != "" {
		names := strings.Split(only, ",")
		chosen = slices.DeleteFunc(chosen, func(s scenario) bool { return !slices.Contains(names, s.name) })
	}
	chosen = slices.DeleteFunc(chosen, func(c scenario) bool {
		if !s.has(c.need) {
			fmt.Printf("not run: %s: needs %s\n", c.what, needed[c.need])
		}
		return !s.has(c.need)
	})
	if len(chosen) == 0 {
		fmt.Fprintf(os.Stderr, "fault: nothing was run: there is no scenario of %q here\n", only)
		return 1
	}
	for _, c := range chosen {
		o, err := s.newRun(seed).scenario(ctx, c, d/time.Duration(len(chosen)))
		if err != nil {
			fmt.Printf("FAILED %s: %v\n", c.what, err)
			fmt.Fprintln(os.Stderr, "fault: what is left is in", s.dir)
			return 1
		}
		fmt.Printf("ok     %s: %v\n", c.what, o)
	}
	return 0
}
