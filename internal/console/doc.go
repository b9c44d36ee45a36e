// Package console serves the web console: the page, which is built from web into dist and embedded,
// and the routes of package api behind a login. A broker serves it on http.listener, and moldau console
// for any Kafka cluster.
//
// The console has no identity of its own. It logs in to the brokers with each visitor's password or
// token, so their ACLs decide. A script sends those with each request. A browser gets a session, whose
// credentials stay in this process's memory and are checked again while they are in use.
//
// A Fleet puts the consoles of several clusters under one address. Package mask has the masking rules,
// which this package selects for each visitor and package api applies.
//
// Every request first passes the checks of guard.go, which keep other sites' pages out.
//
// Until its first API request a Console has no goroutine, no connection and no routes.
package console
