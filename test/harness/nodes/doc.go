// Package nodes runs brokers, Connect workers and other programs as processes, for the suites that
// kill, pause and restart them. It queries a cluster through the moldau command, which is thereby
// tested too.
package nodes
