//go:build linux

// Command fire tests package streams with real processes. run.sh starts it.
//
// "fire faults" runs an aggregation and a windowed join exactly once, on three instances and three
// nodes. It first measures how long a killed instance's tasks stall. Then it kills instances and
// brokers every few seconds and deletes state directories. At the end, the committed output must
// equal a batch computation over the input.
//
// "fire memory" processes state of ten times the memory budget and restores it into an empty
// directory. The results must be right, and no process may grow past the budget.
//
// The other subcommands are the applications that these two start.
//
// The faults fail the test if a total goes backwards or repeats, a pair of the join appears twice, a task
// falls 90 s behind, or an instance exits by itself. Two brokers and one instance always stay up. Paused
// processes, network faults and disk faults are not injected.
package main
