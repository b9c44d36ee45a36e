// Package mutations shows that safety tests can fail. Each patch in this folder is a bug, and names
// the test that must catch it. docs/develop/mutation-tests.md says how to run and to add one.
//
// A plain go test checks that every patch still applies. With -tags manual, the named test is run
// on each, in a go build overlay, so that the work tree stays as it is.
package mutations
