// Package txncmd implements moldau txn: it lists and describes transactions, and aborts those that
// hang.
package txncmd
