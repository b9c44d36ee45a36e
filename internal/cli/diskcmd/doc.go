// Package diskcmd is moldau disk: it lists the brokers' data directories, and drains them.
package diskcmd
