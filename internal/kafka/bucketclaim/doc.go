// Package bucketclaim has the messages with which an operator makes a cluster the owner of its
// bucket. It has no state.
package bucketclaim
