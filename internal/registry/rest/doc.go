// Package rest is the schema registry's API, as Confluent's clients expect it.
//
// A route is a function of a request and one State. It has no effect of its own: a route that changes
// something leaves records in the request, which this package then commits. So a route can run again
// on a newer State, and on another instance.
package rest
