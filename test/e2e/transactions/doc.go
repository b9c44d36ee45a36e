// Package transactions tests exactly-once processing with a real client on embedded clusters whose
// nodes crash.
package transactions
