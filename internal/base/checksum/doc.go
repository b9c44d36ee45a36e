// Package checksum computes the CRC-32C of record batches, and can do so while their bytes come in.
//
// Bytes that were just read are in the processor's cache, where they are summed up at three times the speed of memory. Where
// the batches begin and end is known only later: Sums keeps the checksums of the beginnings of what has come, and tells from
// these what the checksum of any part is.
//
// Goroutines: none. Locks: none. A Sums belongs to whoever reads the bytes, and then to whoever judges them.
package checksum
