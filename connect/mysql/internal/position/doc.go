// Package position has the GTIDs of MySQL and MariaDB, and the offset that says how far a capture has come.
package position
