// Package command holds what every subcommand of moldau needs: its environment ([Env]), the errors
// that decide its exit status, prompts, and the flags and arguments that mean the same everywhere.
//
// A command wraps its function in [Run], and reports a mistake in its flags or arguments with
// [Usagef] or [Advisedf]. [ExitStatus] turns the result into the status and the last message of the
// process.
//
// A read from a terminal or a pipe cannot be cancelled, so prompts and [Env.ReadText] read on a
// goroutine of their own. If the command is interrupted, that goroutine remains until the process
// exits.
package command
