//go:build linux

// Command fire tests share groups with 20 worker processes on three broker processes, and kills both
// kinds. run.sh starts it.
//
// Two groups read one topic: a plain one, and one with order by key, backoff, delays and dead
// letters. The workers are franz-go clients. They accept, release and reject at random, and sometimes
// hold records past their locks. Each writes a journal of its deliveries and acknowledgements.
//
// The checker reads only files, and shares no code with the brokers. A worker knows just that a record
// was acquired between its request and the response, so the checker reports only what holds for every
// such moment. All processes share one clock.
//
//	fire run FLAGS        runs the test
//	fire check DIRECTORY  checks the journals of a run again
//	fire worker FLAGS     is one worker
//
// Every record must end accepted, rejected or dead-lettered. None may be delivered after its acceptance was
// confirmed, before the previous one of its key is finished, or before its backoff or delay has passed. An
// anomaly that lies within one fetch goes unseen. Network faults and disk faults are not injected.
package main
