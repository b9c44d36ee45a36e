// Package record reads, validates and builds Kafka record batches (message format 2), in place.
//
// A [Batch] is a view of bytes that the caller owns, such as a request frame or a range of a
// segment. Nothing in this package retains or copies one. docs/develop/format/batch.md describes
// the format.
//
//   - batch.go, attributes.go: the 61-byte header, its CRC-32C, and setting offsets and epochs.
//   - first.go: splitting a sequence of batches, and reading only a header.
//   - validate.go: the checks on a produced batch, with Kafka's error codes.
//   - stream.go, record.go, lookup.go: iterating over records. They are decompressed incrementally
//     and within a size limit (inflate.go, and one file for each codec).
//   - recompress.go: converting a batch to the topic's codec.
//   - build.go, compress.go, control.go: building batches, and reading control records.
//
// The package starts no goroutines and opens no files. Decoders and their buffers are pooled. Its
// only lock limits the concurrent decoding of zstd frames with large windows.
//
// Kafka counterparts: DefaultRecordBatch, DefaultRecord, MemoryRecordsBuilder, LogValidator,
// ControlRecordType and EndTransactionMarker. Message formats 0 and 1 are not supported, as in
// Kafka 4. Checks that need producer or transaction state belong to the log and the transaction
// coordinator.
package record
