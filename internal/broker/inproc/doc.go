// Package inproc runs whole nodes inside the calling process, on loopback ports. The public package
// embedded is a shell around it; tests that inject disks or lay out roles use it directly.
//
// A Cluster reserves its ports until it is closed, so a node restarts on the address that it had.
// Each run of a node reaches the world through a network and a disk that can be cut off, which is
// how a node crashes without taking the process with it.
//
// A running node has one goroutine here, which stops it if it fails. Node.mu is held for the whole
// of a start or a stop; the locks of the network and of the ports are leaves.
package inproc
