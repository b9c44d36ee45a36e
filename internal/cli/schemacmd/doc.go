// Package schemacmd implements moldau schema, a client of any schema registry, and moldau registry,
// which runs one. It also exports what put needs to find or register the schema of its records.
package schemacmd
