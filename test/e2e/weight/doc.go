// Package weight checks what the public packages add to the go.sum of a module that imports them.
//
// `go mod tidy` records the modules of every imported package, and also those that the tests of
// these packages import. A single test that imports the command line therefore gives every user of
// the package all the connectors' drivers. Such a test belongs in a package that nothing imports.
package weight
