// Package tracked is what is stored of each captured table, and decides when one must be read again.
// It goes by the log alone: by the columns that the table's last events had, and by the statements
// since. The catalog is no guide, because it can be far ahead of the stream. The package does no I/O.
package tracked
