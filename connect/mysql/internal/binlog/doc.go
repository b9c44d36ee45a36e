// Package binlog reads a server's binary log as a replica does, and yields the transactions that have
// committed: without what a savepoint has undone, and an XA transaction where it commits. It starts no
// goroutine. A transaction that outgrows its share of memory waits in a temporary file.
//
// go-mysql logs in and decodes single events. Its BinlogSyncer is not used, because that holds a
// compressed transaction in memory as a whole, and reconnects without checking the server.
package binlog
