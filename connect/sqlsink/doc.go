// Package sqlsink is a sink connector for PostgreSQL, MySQL and MariaDB. It takes the class names
// and the settings of Confluent's and Debezium's JDBC sinks; docs/use/connect/sql.md is its manual.
//
// Each record becomes a change: an operation on one row of a table, with its values encoded for the
// table's columns. Databases round and truncate some values without an error, so the encoders
// reject those; all other checks are left to the database. The changes of a Put are applied in
// order, in one transaction that also advances the task's rows in the offsets table. If the database
// rejects a value, the batch is halved until the record is found.
//
// Change events are written as a replica would write them, because they arrive in another order than
// the source had: role.go turns off foreign keys and triggers, waiting.go holds back rows that conflict
// for now, and truncate.go orders a topic's partitions around a truncation.
package sqlsink
