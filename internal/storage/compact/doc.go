// Package compact holds the decisions of log compaction, without any I/O. The cleaners in packages
// log and remoteclean read and write the batches, and ask this package four questions:
//
//   - NewPlan: which offsets can be cleaned, and is cleaning due?
//   - GroupSegments: which segments are merged into one?
//   - OffsetMap: what is the latest offset of each key in the dirty range?
//   - Retainer: which batches, records, tombstones and transaction markers stay?
//
// Nothing here is safe for concurrent use. A value belongs to one cleaning of one log.
//
// Java: LogCleanerManager, Cleaner, SkimpyOffsetMap, CleanedTransactionMetadata.
package compact
