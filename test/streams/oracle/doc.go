// Package oracle checks that the streams package gives the same results as Kafka Streams.
//
// The program in java/ runs named topologies through Apache Kafka's TopologyTestDriver, on input
// generated from seeds, and record.sh stores the input and the output in testdata. The tests build
// the same topologies in Go and compare every output record, in order. They need no JVM.
// docs/reference/streams-differences.md lists where the two libraries differ.
//
// In testdata/inputs.txt, a line "# INPUT" starts an input. In the other files, a line
// "# CASE INPUT" starts the output of a case for that input. All other lines are records:
//
//	NUMBER TOPIC KEY VALUE TIMESTAMP
//
// NUMBER counts the records of an input from 0; in an output it names the input record that caused
// the line. A null key or value is "-". The timestamp is in milliseconds.
package oracle
