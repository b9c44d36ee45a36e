// Package ordered is a sorted map whose copies share their memory until they change.
//
// It wraps a B-tree, and hides it from the compiler. Go compiles every method of a generic type
// again in each package that can reach an instance of it, even through unexported fields. So the
// tree is kept in an interface value, behind methods that are not inlined, and the packages that
// import a struct with many maps compile only the few lines of Map.
//
// Goroutines: none. Locks: none. Files: none.
package ordered
