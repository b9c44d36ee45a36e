// Package catalog queries a MySQL or MariaDB server: its settings, grants, tables and log files, and
// views of its rows whose place in the log is known.
package catalog
