// Command backup tests backups on real processes. Three secured nodes are backed up to a directory under
// load, and are then killed and lose their disks. Many points are restored, onto one node and onto three.
//
// The load has causal chains that a consistent point cannot break:
//
//   - A transfer is a transaction with two legs and an entry in a tiered topic.
//   - An exactly-once application sums the legs of each account.
//   - A queue's worker writes a receipt before it accepts a job.
//   - A schema is registered before the record that uses it is written.
//
// A ledger notes what the cluster has acknowledged, and a witness what it has served.
//
// Goroutines: one for each part of the load. Locks: those of the ledger and the witness are leaves.
package main
