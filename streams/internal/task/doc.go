// Package task runs one sub-topology on one partition.
//
// A [Task] takes records from its inputs in the order of their timestamps, pushes each through its
// steps, keeps stream time, fires punctuators and applies the error policy. It does no I/O of its
// own: its owner (the runtime or the test driver) fills the inputs, takes the output, tells the
// time and commits the stores. One goroutine uses a task at a time.
//
// Steps report the fault of a record by panicking, through [Task.Check] or because a user's
// function did. Each call from one step into the next recovers, so the policy applies to the step
// that failed, and its parents and siblings carry on. After a method of Task has returned an error,
// the task is dead: its owner must not commit it.
package task
