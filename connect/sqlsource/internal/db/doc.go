// Package db is a read-only session with PostgreSQL, MySQL or MariaDB: its rows as text, its catalog,
// and what the server says of open transactions. It hides how the servers differ.
package db
