// Command link tests a link from three Apache Kafka brokers to three Moldau processes, under load and faults.
// run.sh writes their configs.
//
// The source is the oracle. The judge shares no code with the link: it reads both sides with an ordinary
// consumer under both isolation levels, and reads the replicas' files. A topic may stop only for a cause
// that the judge finds too.
//
// Goroutines: one for each writer and witness, and one each for the faults of the source, of the target
// and of the line, for the changes of topics, and for the link's status. The lock of deletions is a leaf.
package main
