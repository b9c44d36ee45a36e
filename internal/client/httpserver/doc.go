// Package httpserver is the base of every HTTP service in Moldau: time-outs, size limits, TLS from
// PEM files, a graceful stop, one JSON error body, and protection from cross-site requests.
//
// A service registers its routes on an http.ServeMux, directly or through NewAPI, and passes the
// mux and a listener to Start. The caller opens the listener, so that tests can inject one.
//
// An Authenticator puts a service behind the users and tokens of a Kafka cluster. Its handlers get a
// Caller, as whom they can use the cluster and whose rights they can ask for.
//
// A Server owns one goroutine, which accepts connections, and those of package net/http.
package httpserver
