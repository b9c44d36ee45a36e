// This program copies a topic exactly once, with the values in upper case. It uses franz-go.
//
//	go run ./examples/transactions/go BOOTSTRAP INPUT OUTPUT INSTANCE
//
// Instances with different names share the input. The program exits on any error. Start it again
// with the same name: that aborts its open transaction and resumes at the committed offsets.
package main
