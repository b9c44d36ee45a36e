// Package remoteread serves the records of tiered partitions that are only in the bucket.
//
// The unit of download and of caching is a block of a segment's object (see package bucket). A block
// carries the aborted transactions that its own object lists, so a consumer never gets records from
// one place and aborts from another.
//
// [Reader.Read] never waits for the bucket. If the block is not cached, it starts a demand, and the
// partition's readers are woken when that has ended. A reader that continues where it stopped also
// starts a read-ahead, whose window grows with what it has read. Lookups by time block.
//
// # Staleness
//
// A cached block is served only if the partition's current manifest is known to list its object, so
// compaction takes effect at once. The exception is the first read after a demand. Without it, a
// consumer that polls less often than the leader commits would never find its block confirmed.
//
// # Bounds and fairness
//
// A block holds a part of the cache from before its download until it has been read, and cannot be
// evicted meanwhile. More cold partitions than fit therefore take turns, and do not evict each other.
// Half of the cache is for demands and half for read-ahead. Both halves, the memory of downloads and
// the requests for metadata are shared among principals by the rule of package budget. Each
// principal's demands wait in one line, so under a rate limit the principals alternate.
//
// # Files
//
// Each block is one file in Config.Dir, which is emptied at the start and at the stop. No file is
// synced. Every read verifies the checksums of its batches. While the disk is nearly full or fails,
// blocks are kept in a small cache in memory. A long read deletes the files behind it before the kernel
// writes them out, unless another reader follows.
//
// # Concurrency
//
// There is a goroutine for each demand, download, read-ahead and lookup of a record's time, and a
// timer while anything is cached. Reader.mu guards all state. Only the locks of package budget are
// taken under it, and it is never held during I/O or a call of a [Source].
package remoteread
