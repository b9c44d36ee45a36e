// Package query connects the typed queries of package streams with whoever holds the stores: the
// runtime or the test driver.
package query
