// Package queuecmd implements moldau queue and moldau dlq, the commands for share groups and their
// dead letters.
//
// Each worker of queue consume has its own client and goroutine, and renews the locks of its records
// from a second goroutine while it handles them. Other goroutines watch the topics, and check
// whether the queue is finished. With --exec, a worker runs a child process for each record.
package queuecmd
