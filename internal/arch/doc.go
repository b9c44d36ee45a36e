// Package arch holds no code: its tests keep the shape of the project.
//
// packages_test.go divides the module into groups, and states what each may import. The tests
// fail on a package in no group, an import that the table does not allow, a file that is too
// long, a function that is too long without a stated reason, and a package without a doc comment.
// tests_test.go keeps make test quick: few test binaries link the broker, and all can use virtual time.
package arch
