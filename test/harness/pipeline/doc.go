// Package pipeline is a read-process-write workload for the suites that inject faults.
//
// A Pipeline writes keyed records to an input topic. Processors, which may run in other processes,
// copy them to an output topic in transactions. Meanwhile the Pipeline reads the output with
// read_committed and fetches the processors' offsets. Everything goes into a history.TxnHistory,
// which Finish checks.
//
// Processors abort some transactions after adding offsets, leave some open, and stop waiting for some
// commits. Each output record and each offset names its transaction. The check reports:
//
//   - an aborted read: a read_committed consumer got a record of a transaction that did not commit;
//   - a torn transaction: only some of its records are visible;
//   - a lost, duplicated or phantom write: an input has no output or several, or an output has no input;
//   - a reordered key;
//   - offsets apart from output: a stable offset has no visible output, or is behind a commit or the output;
//   - an unstable read: consumers during the faults and after them got different records.
package pipeline
