// Package cli is the command moldau. It holds [Program], the root command and the list of built-in
// connectors.
//
// The subcommands are in the packages below it whose names end in cmd, one for each noun or for a
// few related nouns. They build on six shared packages:
//
//   - command has the environment of a command, its errors and exit statuses, prompts and common
//     flags.
//   - display writes tables, JSON and progress bars, and keeps untrusted text from acting on a
//     terminal.
//   - remote connects to brokers, Connect workers and schema registries, and reads the user's
//     contexts.
//   - host has what a node takes from its machine and its process.
//   - reassign starts and follows moves of replicas.
//   - recordview selects, decodes and prints records.
//
// Most commands are clients like any other: they speak the Kafka protocol through kgo and kadm, and
// work with any broker. Only package nodecmd runs a broker in this process.
//
// Data goes to standard output, and everything else to standard error. The field names of -o json
// do not change between releases.
//
// The tests in this package drive the whole program, with scripts and embedded clusters. They are
// in one place so that only one test binary links the connectors and an embedded cluster. Unit
// tests are beside their code. The scripts of testdata/script and testdata/kafka run moldau in the
// test's process, in virtual time; those of testdata/process and testdata/kafka-process start it.
package cli
