// Package shoppb has generated Protobuf messages for tests. One of its files imports the other.
//
// To generate them again, run in this directory:
//
//	protoc --go_out=paths=source_relative:. customer.proto order.proto
package shoppb
