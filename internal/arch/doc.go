// Package arch holds no code: its tests keep the shape of the project.
//
// They fail on a package that is missing from the table in packages_test.go, on an
// import that the table does not allow, on a file over its length, on a function over
// its length without a stated reason, and on a package without a doc comment.
package arch
