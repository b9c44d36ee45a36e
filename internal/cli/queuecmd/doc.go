// Package queuecmd implements moldau queue and moldau dlq, the commands for share groups and their
// dead letters.
//
// queue consume polls on the command's goroutine, and watches its topics on another. With --exec,
// it runs a child process for each record.
package queuecmd
