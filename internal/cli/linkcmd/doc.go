// Package linkcmd implements moldau link. Each subcommand sends one linkapi.Command to a broker of the
// cluster that receives the copy, and prints the outcome. It never connects to a link's source.
//
// Names and causes in an outcome may come from the other cluster, so all of them pass through
// display.SafeText. The package has no goroutines and no locks.
package linkcmd
