// Package formats parses a schema of any format, after the checks that all formats share.
package formats
