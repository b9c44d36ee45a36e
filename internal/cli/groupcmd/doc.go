// Package groupcmd implements moldau group. Queues are groups too, so package queuecmd builds its
// reset and rm with [ResetCommand] and [RemoveCommand].
package groupcmd
