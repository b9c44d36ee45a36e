// Package vfs is the file system interface through which a node does all of its disk I/O.
//
// [FS] has the operations that logs, the quorum and data directories need. [OS] is the real file
// system. [Mem] is an in-memory one that tracks which bytes are durable; its CrashClone returns
// what a power failure would leave. [Fault] wraps another FS and makes chosen operations fail.
// [Watch] wraps one and reports a disk that has stopped responding.
//
// # Durability
//
// The model is that of Linux, and Mem enforces it. Written bytes are durable after File.Sync of
// their file. The creation, renaming or removal of a name is durable after SyncDir of its
// directory; syncing a file does not make its name durable. SyncFS makes both durable for a whole
// file system.
//
// On Linux, Sync is fdatasync and Lock is flock. SyncFS is syncfs, except on FUSE and on kernels
// that do not report write-back errors through it. On macOS, Sync is F_FULLFSYNC. On Windows,
// directories are not synced, since NTFS journals names itself.
//
// Once half of the Go scheduler's Ps are blocked in fdatasync, further syncs are submitted to
// kernel threads with io_submit (ADR 0026), so that a slow disk does not stall other goroutines.
//
// # Pacing
//
// [Paced] returns OS with the same guarantees, but keeps the disk's queue and write cache short: it writes
// growing files behind their writers, and frees large files in steps (ADR 0084). [ReadAhead] loads a
// file ahead of its reader.
//
// Mem, Fault, OS and the asynchronous syncs each have one lock, which is a leaf. The package does
// not support memory mapping or links.
package vfs
