// Package backupapi has the messages with which an operator uses the backup of a running cluster, and
// the reports of a restore. It has no state.
package backupapi
