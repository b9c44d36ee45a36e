// Package sqlsource is a source that polls tables or a query of PostgreSQL, MySQL or MariaDB. It has
// the settings, records and stored offsets of Confluent's JDBC source.
//
// Each task has one goroutine and one connection, and works in rounds:
//
//  1. It checks that each table is the one that its position is for (identity.go) and that no row has
//     appeared behind that position (audit.go), and notes the highest new value as the table's mark.
//  2. It waits for the transactions that are open then, since only they can add lower values (fence.go).
//  3. It reads each table up to its mark (scan.go).
package sqlsource
