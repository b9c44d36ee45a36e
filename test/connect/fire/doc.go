//go:build linux

// Command fire tests Connect with three worker processes on three broker processes. run.sh starts it.
//
// Two exactly-once sources write sequences of numbers, and a file sink copies each topic. In each
// round, a worker or a broker is killed, or a worker is frozen until its tasks run elsewhere. Often a
// connector is changed or a broker is killed at the same time. After each round, every source
// partition must advance and every sink must catch up.
//
// The checker shares no code with the workers. For a read_committed consumer, each sequence must have
// no gap and no repetition. A sink's file may repeat records, but must lack none.
//
// At the end every task must run, no transaction may be open, and the stored offsets must match the topics.
// Each sink has one task. Network faults and disk faults are not injected.
package main
