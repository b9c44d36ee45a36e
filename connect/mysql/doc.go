// Package mysql captures the changes of MySQL and MariaDB from the binary log, with the settings and
// events of Debezium's connectors. Debezium's transforms are in the package postgres, and fit these events too.
package mysql
