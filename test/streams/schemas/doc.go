// Package schemas tests the streams package together with the serde package and a schema registry.
package schemas
