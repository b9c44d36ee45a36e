// Package worker is the Connect runtime: a member of a cluster of workers that runs its share of the
// connectors' tasks, and the operations on connectors that the REST API offers.
//
// All state is in three Kafka topics (package store), and workers never talk to each other. Any
// worker can change a connector, in a transaction on the config topic. Tasks follow from connector
// configs alone; the leader of the workers' group (package group) assigns them.
//
// A Worker has four goroutines in addition to those of its stores:
//
//   - The member takes part in the workers' group.
//   - The supervisor compares the assignment and the configs with the running units, and starts and
//     stops units. A unit is an assigned task or connector.
//   - The reporter writes the state of the units to the status topic.
//   - The fourth fences the producers of sources that no longer run.
//
// Each unit has one more goroutine, on which it runs attempts of its task (package task). Worker.mu
// guards the state that they share, and is never held across a wait.
package worker
