//go:build linux

// Command bench measures the CPU time and memory of package streams beside Kafka Streams.
//
// It writes the input topics, and runs each workload once on each side, in a worker process:
// worker.go or Worker.java. A worker prints a mark at its first record, after half of the input,
// and at the end. The first half warms it up and the second is measured. run.sh starts it.
package main
