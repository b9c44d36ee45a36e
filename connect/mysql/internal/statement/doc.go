// Package statement tells what a statement in the binary log has done to the rows of which tables.
// The server has accepted the statement, so this package checks no syntax and skips what it does not
// need. A clause of ALTER TABLE that it does not know counts as one that replaces all rows.
package statement
