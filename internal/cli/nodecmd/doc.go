// Package nodecmd implements the commands that run a node or work on its own files: server, dev,
// secret, config check, topic adopt and quorum recover. They reach a broker through a [Runtime],
// and [Process] wires a real one to the operating system.
//
// server and dev block the command's goroutine until its context ends or the broker fails. dev
// --nodes has one goroutine for each process that it starts, and one that waits until all are up.
// Their output shares a mutex, which is held for one line at a time.
//
// dev creates a temporary data directory unless --data names one, and removes it on exit. secret
// new creates the secret's file, and never overwrites one. config check writes scratch objects to
// the bucket of tiered storage, and deletes them.
package nodecmd
