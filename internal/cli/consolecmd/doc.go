// Package consolecmd implements moldau console, which serves the web console and the HTTP API as a
// client of any cluster.
package consolecmd
