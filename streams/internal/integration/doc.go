// Package integration tests whole applications against embedded brokers and the command line.
//
// The tests exercise package runtime through the public API, and inspect its files through other
// internal packages. They are not in runtime itself because `go mod tidy` follows the tests of every
// imported package: the command line's dependencies would end up in each user's go.sum. Nothing may
// import this package.
package integration
