// Package segment reads and writes one log segment: a file of record batches with a sparse offset
// index, a time index and, if transactions were aborted in it, a transaction index. The files have
// Apache Kafka's names and formats, which docs/develop/format describes.
//
// A Reader implements every lookup (by offset, by timestamp and for aborted transactions) over
// io.ReaderAt, and does not care where the bytes are. A Segment is a segment in a local directory.
// It adds appends, index recovery and the life cycle of the files, and serves its own lookups
// through a Reader. A read returns a Slice, which is a byte range and not a copy, so that a fetch
// can be sent with sendfile.
//
// The package only reports errors. Its callers decide whether one takes a log or a data directory
// offline, and when files are synced.
//
// The package starts no goroutines. Its locks are leaves, and none is held during I/O.
//
// Java: LogSegment, FileRecords, OffsetIndex, TimeIndex, TransactionIndex.
package segment
