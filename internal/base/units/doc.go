// Package units parses durations and sizes as people write them, such as 7d and 1.5GiB. Every
// flag, config value and field of the HTTP API that takes a unit is parsed here, so that all accept
// the same. A unit with two common meanings is an error. The package is pure.
package units
