// Command bench loads a Kafka-compatible broker and measures what it does.
//
// Each run prints one JSON object. With -pid it tells the CPU that the broker
// spent, the figure that stays comparable where client and broker share cores.
package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

type command struct {
	name string
	what string
	run  func(args []string) error
}

var commands = []command{
	{"produce", "write records, as fast as possible or at a fixed rate", runProduce},
	{"consume", "read records from the start of a topic", runConsume},
	{"e2e", "measure end-to-end latency at a fixed rate", runE2E},
	{"fanout", "run one producer and several consumer groups", runFanout},
	{"txn", "run transactions, one at a time", runTxn},
	{"queue", "accept the records of one partition with the workers of a share group", runQueue},
	{"queues", "print the results of queues.sh beside the targets", runQueues},
	{"partitions", "create many partitions and write to each", runPartitions},
	{"reqs", "send pipelined raw requests with prepared batches", runReqs},
	{"sustain", "offer prepared batches at a fixed rate, and follow each to a consumer", runSustain},
	{"curves", "print the results of sustain beside the targets, and draw them", runCurves},
	{"failover", "start a cluster, kill or pause brokers, and time each partition's next acknowledged write", runFailover},
	{"stalls", "print the results of failover beside the targets", runStalls},
	{"spread", "repeatedly write one record to every partition at once", runSpread},
	{"scale", "start a cluster with many partitions, then kill and restart a broker", runScale},
	{"scales", "print the results of scale and reqs beside the targets", runScales},
	{"move", "reassign a topic's partitions to one broker, with or without producers", runMove},
	{"moves", "print the results of move.sh beside the targets", runMoves},
	{"offload", "turn tiering on for a topic, and wait until it has left the disk", runOffload},
	{"cold", "read a tiered topic with one consumer, and time the first record", runCold},
	{"first", "wait for a broker, and read a record of every partition", runFirst},
	{"slow-bucket", "serve a directory to S3 clients for reading, with a delay", runSlowBucket},
	{"far", "return the packets of a TUN device with a delay", runFar},
	{"linear", "print the results of scaling.sh beside the target", runLinear},
	{"ready", "start a broker and time its first response", runReady},
	{"idle", "hold many idle connections open", runIdle},
	{"serves", "exit with status 0 if the broker advertises an API", runServes},
	{"configure", "set cluster-wide broker defaults", runConfigure},
	{"delete", "delete the topics whose names begin with -topic", runDelete},
	{"summary", "print the medians of the results on standard input", runSummary},
	{"ratio", "print the ratios of the medians of two result files", runRatio},
	{"targets", "print the main ratios of two result files beside the targets", runTargets},
	{"isolation", "print the cost of read_committed fetches relative to read_uncommitted ones", runIsolation},
	{"warm", "exit with status 0 if the broker's cost has settled over repeated runs of a load", runWarm},
	{"limits", "measure what this machine can do without a broker", runLimits},
	{"settle", "wait until the machine is quiet after a load", runSettle},
}

func main() {
	if len(os.Args) < 2 {
		usageExit()
	}
	i := slices.IndexFunc(commands, func(c command) bool { return c.name == os.Args[1] })
	if i < 0 {
		usageExit()
	}
	if err := commands[i].run(os.Args[2:]); err != nil {
		fmt.Fprintf(os.Stderr, "bench %s: %v\n", os.Args[1], err)
		os.Exit(1)
	}
}

func usageExit() {
	var b strings.Builder
	b.WriteString("usage: bench COMMAND [flags]; bench COMMAND -h lists a command's flags\n")
	for _, c := range commands {
		fmt.Fprintf(&b, "  %-11s %s\n", c.name, c.what)
	}
	fmt.Fprint(os.Stderr, b.String())
	os.Exit(2)
}
