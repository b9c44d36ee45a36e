// Package fields turns rows into the structs that Confluent's JDBC source writes. A value that its
// field cannot hold makes the record one that the worker handles as errors.tolerance says.
package fields
