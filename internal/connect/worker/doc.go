// Package worker is the Connect runtime: a member of a cluster of workers that runs its share of the
// connectors' tasks, and the operations on connectors that the REST API offers.
//
// All state is in three Kafka topics (package store), and workers never talk to each other. Any
// worker can change a connector, in a transaction on the config topic. Tasks follow from connector
// configs alone; the leader of the workers' group (package group) assigns them.
//
// A Worker has four goroutines beside those of its stores: the group's member; the supervisor,
// which compares the assignment and the configs with what runs, and starts and stops units; the
// reporter, which makes the status topic agree with the units; and one that fences the producers of
// sources that no longer run. Each unit has one more, on which it runs attempts of its task (package
// task). Worker.mu guards what they share, and is never held across a wait.
package worker
