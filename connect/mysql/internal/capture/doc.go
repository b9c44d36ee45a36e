// Package capture is the task of MySQL and MariaDB capture: a snapshot of the tables, and then the
// stream of the binary log. All of it runs within Poll, on the worker's goroutine.
package capture
