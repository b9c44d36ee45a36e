// Package restore keeps the backends of a task's stores up to date with their changelogs, for a
// standby task and for an active one before it starts.
//
// A backend is committed together with a [Checkpoint], so it needs only the records after that.
package restore
