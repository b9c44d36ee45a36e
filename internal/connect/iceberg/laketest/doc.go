// Package laketest gives tests of the Iceberg sink a warehouse, which they read and change as other
// engines do.
package laketest
