// Package balance plans where replicas go. It is pure: [Plan] takes brokers and partitions and
// returns moves. The controller queues them and starts a few at a time.
//
// A plan has these steps, each of which keeps what the earlier ones reached:
//
//  1. Partitions leave the brokers that are leaving, and get their replication factor.
//  2. Replicas spread over as many racks as they can.
//  3. Replica counts become even, as far as racks allow. Each move takes a replica of the size that
//     also evens out bytes, of a topic that the receiver has too little of.
//  4. Where bytes are still far from even, large replicas are exchanged for small ones.
//  5. Preferred leaders become even. That only reorders replicas, and copies nothing.
//
// Steps 2 to 4 run only when the whole cluster is balanced, and skip pinned partitions.
//
// [PlanDisks] is a second planner, which goes by the space on disks. Each broker calls it for its own
// disks, and the controller for what a broker cannot solve alone.
//
// The package also has the messages with which the command line drives the balancer: see [Command].
package balance
