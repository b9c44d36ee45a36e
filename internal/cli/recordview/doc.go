// Package recordview selects, decodes and prints records in the same way for cat, dlq and queue
// consume.
//
// [Flags] makes a [Selector] for --where and a [Printer] for -f or -o json, and can give both a
// [Decoder] for data that carries a schema id. None of these is safe for concurrent use.
package recordview
