// Package pipeline is a read-process-write workload for the suites that inject faults.
//
// A Pipeline writes keyed records to an input topic. Processors, which may run in other processes,
// copy them to an output topic in transactions. Meanwhile the Pipeline reads the output with
// read_committed and fetches the processors' offsets. Everything goes into a history.TxnHistory,
// which Finish checks.
package pipeline
