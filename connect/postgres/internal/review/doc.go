// Package review compares a connector's config with the tables of its database. It finds what would
// merge rows, leave data out, or harm the database's application. Judge does no I/O.
package review
