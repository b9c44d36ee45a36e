// Package quorum replicates the cluster metadata log among the controllers, and serves it to the
// brokers. It is the counterpart of Kafka's KRaft layer. Consensus comes from go.etcd.io/raft. This
// package adds storage, transport and membership, and applies committed entries to a StateMachine.
//
// # Roles
//
//   - A voter is a controller that takes part in Raft.
//   - A learner is a controller without a vote. It fetches and stores committed entries, outside
//     Raft, until the leader makes it a voter. DescribeQuorum lists it among the observers.
//   - An observer is a broker-only node. It fetches committed entries from the leader with Kafka's
//     Fetch and FetchSnapshot requests, and stores nothing.
//
// # Layers
//
// Core is the Raft state machine, and does no I/O. Member adds the disk and the membership, but has
// no goroutine and reads the clock only for batch timestamps, so package sim/cluster can run a
// whole quorum on one goroutine. Node drives a Member in production, and Network is its Transport.
// Observer is a broker's counterpart to Node.
//
// # Storage
//
// Each Raft entry is a batch of one record in __cluster_metadata-0. Its offset is the index, which
// starts at 1, and its leader epoch is the term. The log's directory also holds quorum-state (term,
// vote and commit index), quorum-member (this directory's role) and the latest snapshot. See
// docs/develop/format/quorum.md.
//
// A member syncs entries, then syncs quorum-state, then sends messages, and then applies committed
// entries. So it never acknowledges anything that a power loss could undo. If the disk is full,
// these steps wait, and a leader steps down. A failed sync stops the member. A member refuses to
// start if its log ends below the stored commit index or has lost a synced entry.
//
// # Membership
//
// A voter is a node together with its metadata directory, because a node that has lost its disk has
// forgotten its votes. An empty directory may vote only as one of the initial voters; see
// decideBootstrap. Any later directory starts as a learner. The leader admits it under a new Raft
// id, and then replaces the node's old id in one joint change. Every message names the cluster and
// the sender's directory, and is dropped if those or its Raft ids do not match the membership.
//
// Voters are added and removed one at a time (Change), and their addresses are part of the
// Membership. The only voter of a quorum campaigns immediately, and needs no clock if it has no
// transport. Survivor rebuilds a quorum that has permanently lost its majority.
//
// # Concurrency
//
// Node.run alone calls the Member and the StateMachine, and writes to the disk. Fetch and
// FetchSnapshot read committed data on the caller's goroutine. Observer.run does the same job for
// an Observer, which uses a second goroutine for read index requests. A timer sends keep-alives
// during slow writes, and Network has the goroutines of its peer.Links.
//
// Node.mu, Observer.mu and Network.mu are leaves, and are never held across a call to the Member,
// the disk or the StateMachine. keepAliveSender.mu comes before the transport's locks.
//
// Java: KafkaRaftClient, RaftLog, QuorumStateStore, VoterSet and the snapshots of the raft module.
package quorum
